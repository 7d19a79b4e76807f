/**
 * Mistypes every flag of every command, in every source. The command must receive the values of the
 * clean flag, or be refused before it runs.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { allCommands } from '../../../../src/cli/all-commands.ts';
import { clientCommands } from '../../../../src/cli/commands/client-commands.ts';
import { splitWords } from '../../../../src/cli/console/console-grammar.ts';
import type { Command, Flag } from '../../../../src/cli/framework/command.ts';
import { parseWords } from '../../../../src/cli/framework/command-line.ts';
import { kebab, spellingsOfAll } from '../../../../src/cli/framework/flags.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';
import { isSettable } from '../../../../src/cli/framework/setting-rules.ts';
import { settingsOfEnvironment } from '../../../../src/config/settings.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { seededBytes } from '../../../support/seed.ts';

const folder = temporaryFolder();
after(() => folder.remove());

let draws = 0;
const below = (limit: number): number => seededBytes(4, draws++).readUInt32BE() % limit;
const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)] as Item;

/** Arguments with which a flag has an effect, by command and flag, or by command. `%` takes the flag. */
const lines: Readonly<Record<string, string>> = {
  replica: 'n %',
  'replica zookeeperAuth': 'n --zookeeper h:1 %',
  user: 'add ada %',
  put: 'k v %',
  expire: 'k 1m %',
  ring: 'leave n %',
  'ring watch': 'status %',
  lock: 'l % -- job',
  rpc: 'KeyValueService/Put %',
};

/** Each flag takes the first of these that it accepts, and that is not its default. */
const samples = [
  ...['7', '7s', 'json', 'ONE', 'h:7', '0123456789abcdef', 'hash', 'debug', 'NONE', 'accept'],
  ...['utf-8', 'text', 'csv', 'yes'],
];

interface Input {
  readonly words?: string;
  readonly variables?: Record<string, string>;
  readonly config?: object;
  readonly isConsole?: boolean;
}

/** The values that the command would run with, or `refused`. */
function outcomeOf(command: Command, name: string, input: Input): object | 'refused' {
  const { words = '', variables = {}, config, isConsole = false } = input;
  const [verb] = command.names;
  const required = Object.values(command.positionals).filter(({ isRequired }) => isRequired);
  const template = lines[`${verb} ${name}`] ?? lines[verb] ?? `${'k '.repeat(required.length)}%`;
  const path = join(folder.path, 'config.json');
  if (config) writeFileSync(path, JSON.stringify(config));
  const settings = settingsOfEnvironment({ ...variables, QUORATE_CONFIG: config && path });
  const init = { commands: allCommands, hints: [], session: commandLineSession, settings };
  try {
    const line = splitWords(`${verb} ${template.replace('%', words)}`);
    const parsed = parseWords(line, { ...init, isConsole });
    assert('values' in parsed);
    return { ...parsed.values, config: undefined };
  } catch (error: unknown) {
    if (error instanceof QuorateError && !error.mayHaveApplied) return 'refused';
    throw error;
  }
}

const flagNames = allCommands.flatMap(({ flags }) => spellingsOfAll(flags));

function misspell(name: string): string {
  const at = below(name.length);
  const [before, letter = '', rest] = [name.slice(0, at), name[at], name.slice(at + 1)];
  const swapped = rest.slice(0, 1) + letter + rest.slice(1);
  const typo = before + pick([rest, letter + letter + rest, `x${rest}`, swapped]);
  return flagNames.includes(typo) ? misspell(name) : typo;
}

function changeCase(name: string): string {
  const capitalized = name.replace(/\b\w/g, (letter) => letter.toUpperCase());
  return pick([name.toUpperCase(), capitalized, capitalized.replaceAll('-', '')]);
}

const changeHyphens = (name: string) => name.replaceAll('-', pick(['_', '', '.', '--', '\u2013']));
const variableOf = (name: string) => `QUORATE_${name.toUpperCase().replaceAll('-', '_')}`;
const wrongDashes = ['---', '\u2014', '\u2013', '\u2212\u2212', '-\u2013', '\uff0d\uff0d'];

function mistypedWords(name: string, flag: Flag, sample: string): readonly string[] {
  const { isSwitch, isRepeatable } = flag;
  // A value of `delete --prefix` is the prefix.
  const wrongValues = name === 'prefix' ? [] : ['=maybe', '=', '=7', ' true'];
  const repeated = isRepeatable ? [] : [`--${name}=${sample} --${name}=8`];
  const switchValues = name === 'prefix' ? [''] : ['', '=true'];
  const value = () => (isSwitch ? pick(switchValues) : pick([' ', '=']) + sample);
  return [
    `--${misspell(name)}${value()}`,
    `-${name}${value()}`,
    `${pick(wrongDashes)}${name}${value()}`,
    `--${pick([changeHyphens, changeCase])(name)}${value()}`,
    isSwitch
      ? `--${name}${pick([...wrongValues, ` --no-${name}`])}`
      : pick([`--${name}`, `--no-${name}=${sample}`, ...repeated]),
  ];
}

function mistypedVariables(name: string, { isSwitch }: Flag, sample: string): readonly Input[] {
  const variable = variableOf(name);
  const names = [
    variableOf(misspell(name)),
    pick([variable.replaceAll('_', '-'), variable.replaceAll('_', '__')]),
    pick([variable.toLowerCase(), `QUORATE_${name}`, `Quorate_${changeCase(name)}`]),
  ];
  return [
    ...names.map((each) => ({ variables: { [each]: sample } })),
    ...(isSwitch ? [{ variables: { [variable]: pick(['maybe', '7']) } }] : []),
  ];
}

function mistypedKeys(name: string, { isSwitch }: Flag, sample: string): readonly Input[] {
  const keys = [misspell(name), pick([`--${name}`, changeHyphens(name)]), changeCase(name)];
  const wrongType = pick([null, { value: sample }, [sample], isSwitch ? 7 : true]);
  return [...keys.map((key) => ({ config: { [key]: sample } })), { config: { [name]: wrongType } }];
}

/** The samples of the flags that an earlier command has checked in full. */
const checked = new Map<Flag, string>();

function checkFlag(command: Command, name: string, flag: Flag): void {
  const outcome = (input: Input) => outcomeOf(command, name, input);
  const long = kebab(name);
  const known = checked.get(flag);
  const cleanOf = (value: string) =>
    outcome({ words: flag.isSwitch ? `--${long}` : `--${long}=${value}` });
  const hasEffect = (value: string) => {
    const values = cleanOf(value);
    return values !== 'refused' && !isDeepStrictEqual(values, outcome({}));
  };
  const sample = known ?? (flag.isSwitch ? ['true'] : samples).find(hasEffect);
  assert(sample !== undefined, `no sample changes --${long}`);
  const clean = cleanOf(sample);
  assert.notEqual(clean, 'refused');
  checked.set(flag, sample);
  const settings = [{ variables: { [variableOf(long)]: sample } }, { config: { [long]: sample } }];
  for (const input of known ? [] : settings)
    assert.deepEqual(outcome(input), isSettable(name, flag) ? clean : 'refused', long);
  const places = clientCommands.includes(command) ? [false, true] : [false];
  const inputs = [
    ...places.flatMap((isConsole) =>
      mistypedWords(long, flag, sample).map((words) => ({ words, isConsole })),
    ),
    ...mistypedVariables(long, flag, sample),
    ...mistypedKeys(long, flag, sample),
  ];
  for (const input of known ? [pick(inputs), pick(inputs)] : inputs) {
    const result = outcome(input);
    if (result !== 'refused') assert.deepEqual(result, clean, JSON.stringify(input));
  }
}

for (const command of allCommands) {
  it(`${command.names[0]} applies or refuses each mistyped flag`, () => {
    for (const [name, flag] of Object.entries(command.flags)) checkFlag(command, name, flag);
  });
}
