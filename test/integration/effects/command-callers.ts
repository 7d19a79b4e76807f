/** Passes inputs to commands, in a shell and in the console, as flags, variables and config keys. */
import { writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { mock } from 'node:test';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import type { Command } from '../../../src/cli/framework/command.ts';
import { exitCodes } from '../../../src/cli/framework/exit-code.ts';
import { kebab } from '../../../src/cli/framework/flags.ts';
import { environmentName, settingsOfEnvironment } from '../../../src/config/settings.ts';
import { runLine } from '../../support/cli/run-line.ts';
import type { Caller, Reply, Spellings } from './inputs.ts';
import { type Fixture, timeoutMs } from './observed-node.ts';
import { commandArguments, rowOf, runCommand, writingCommands } from './writing-operations.ts';

interface Passed {
  readonly flag?: string;
  readonly variables?: Record<string, string>;
  readonly configFlag?: string;
}

const sources: Record<string, (setting: Spellings['setting'], fixture: Fixture) => Passed> = {
  flag: ([name, value]) => ({ flag: value === 'true' ? `--${name}` : `--${name}=${value}` }),
  variable: ([name, value]) => ({ variables: { [environmentName(name)]: value } }),
  'config file': ([name, value], { folder }) => {
    writeFileSync(`${folder}/config.json`, JSON.stringify({ [name]: value }));
    return { configFlag: `--config=${folder}/config.json` };
  },
};

/** Adds flags at the end of a line, but before a `--`. */
const withFlags = (line: string, flags: string) => line.replace(/(?= -- )|$/, ` ${flags}`).trim();

function inShell(fixture: Fixture, line: string, { flag, variables, configFlag }: Passed) {
  return runCommand(fixture, withFlags(line, flag ?? configFlag ?? ''), variables);
}

/** Runs the whole console command in this process, so that it reads its start-up settings. */
function inConsole({ address }: Fixture, line: string, passed: Passed) {
  const { flag = '', variables = {}, configFlag = '' } = passed;
  const script = `${line} --timeout ${timeoutMs}ms ${flag}\n`;
  const stdin = mock.getter(process, 'stdin', () => Readable.from(script, { objectMode: false }));
  const start = withFlags(`console ${address}`, configFlag);
  const run = runLine(allCommands, start, settingsOfEnvironment(variables));
  const refusal = (error: unknown) => ({ code: exitCodes.usage, stderr: String(error) });
  return run.catch(refusal).finally(() => stdin.mock.restore());
}

function replyOf({ code, stderr }: { code: number | null; stderr: string }): Reply {
  const isResult = code === exitCodes.ok || code === exitCodes.absent;
  return { error: isResult ? undefined : stderr };
}

function callersOf(command: Command, argumentsOf: (fixture: Fixture) => string, title: string) {
  const ownSettings = Object.keys(command.flags).map(kebab);
  const places = {
    'a shell': inShell,
    ...(clientCommands.includes(command) && { 'the console': inConsole }),
  };
  return Object.entries(places).flatMap(([place, run]) =>
    Object.entries(sources).map(
      ([source, pass]): Caller => ({
        title: `${title} in ${place}, with a ${source}`,
        prepare: (fixture, input) => {
          const line = `${command.names[0]} ${argumentsOf(fixture)}`;
          const passed = input === undefined ? {} : pass(input.setting, fixture);
          return async () => replyOf(await run(fixture, line, passed));
        },
        ...(source !== 'flag' && {
          sharesControl: true,
          isExempt: ({ setting: [name] }) => {
            // A typed flag overrides a setting, as documented. These rows type the flag.
            if (title === 'put 2' && name === 'if-version') return true;
            if (title === 'delete 3' && name === 'prefix') return true;
            // All commands share the settings, so each skips those of the others, except a dry run.
            return !ownSettings.includes(name) && name !== 'dry-run';
          },
        }),
      }),
    ),
  );
}

export function commandCallers(): Caller[] {
  return writingCommands.flatMap((command) => {
    const [name] = command.names;
    const rows = rowOf(commandArguments, name);
    return rows.flatMap((row, index) => callersOf(command, row, `${name} ${index + 1}`));
  });
}
