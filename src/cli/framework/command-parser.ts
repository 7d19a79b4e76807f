/** Wraps yargs for flag parsing, help layout and shell completion. */
import yargs from 'yargs';
import { parseBoolean } from '../../model/choices.ts';
import { type Command, type Flags, flagGroups, type RawArgument, type Word } from './command.ts';
import { usageError } from './exit-code.ts';
import { findFlag, kebab } from './flags.ts';

export interface ParsedWords {
  /** Raw values by flag name. */
  readonly flags: ReadonlyMap<string, RawArgument>;
  /** Positional arguments and unknown flags. */
  readonly others: readonly Word[];
  /** The flags that were given several different values. */
  readonly repeated: readonly string[];
}

/** A prefix that stops yargs from parsing a word as a flag or as a switch's value. */
const guard = '\0';

/** Ordinary arguments that yargs would treat specially. */
const plainPattern = /^(-?|true|false)$/;

/** Separates a command's flags from its other words. @throws QuorateError CONFIGURATION */
export function parseWords(words: readonly Word[], { flags }: Command): ParsedWords {
  const guarded = words.map(({ text, isQuoted }) => {
    const isPlain = isQuoted || plainPattern.test(text) || text.startsWith(guard);
    return isPlain ? guard + text : toLongForm(text, flags);
  });
  const parser = yargs()
    .locale('en')
    .updateStrings({ 'Not enough arguments following: %s': '--%s needs a value; see --help' })
    .parserConfiguration({
      'parse-numbers': false,
      'parse-positional-numbers': false,
      'dot-notation': false,
      'unknown-options-as-args': true,
    })
    .help(false)
    .version(false)
    .exitProcess(false)
    .fail((message, error) => {
      throw message ? usageError(message) : error;
    });
  for (const [name, { isSwitch = false }] of Object.entries(flags)) {
    parser.option(
      kebab(name),
      isSwitch ? { type: 'boolean' } : { type: 'string', requiresArg: true },
    );
  }
  const parsed = parser.parseSync(guarded);
  return {
    flags: new Map(
      Object.keys(flags).map((name) => [
        name,
        readGiven(parsed[kebab(name)], flags[name]?.isRepeatable),
      ]),
    ),
    repeated: Object.keys(flags).filter((name) => new Set([parsed[kebab(name)]].flat()).size > 1),
    others: parsed._.map(String).map((text) => ({
      text: unguarded(text),
      isQuoted: text.startsWith(guard),
    })),
  };
}

/**
 * Rewrites a flag in its long form. Yargs would split `-sHOST` into letters, and would read every value
 * of a switch other than `true` as false.
 */
function toLongForm(word: string, flags: Flags): string {
  const [, typed = '', value] =
    /^(--[^=]+)(?:=(.*))?$/s.exec(word) ?? /^(-[^-])=?(.+)?$/s.exec(word) ?? [];
  const found = findFlag(typed, flags);
  if (found === undefined) {
    if (value === undefined || !findFlag(typed.replace(/^--no-/, '--'), flags)) return word;
    throw usageError(`${typed} takes no value`);
  }
  const long = `--${kebab(found.name)}`;
  if (value === undefined) return long;
  return `${long}=${found.flag.isSwitch ? parseBoolean(value, long) : value}`;
}

function readGiven(value: unknown, isRepeatable = false): RawArgument {
  if (Array.isArray(value)) {
    const values = value.map((each) => readGiven(each));
    return isRepeatable && !values.includes(false) ? values.join(',') : values.at(-1);
  }
  return value === undefined || value === false ? value : unguarded(String(value));
}

function unguarded(text: string): string {
  return text.startsWith(guard) ? text.slice(guard.length) : text;
}

/** A command's synopsis, such as `put <key> [value]`. */
export function usageOf({ names, positionals }: Command): string {
  const shown = Object.entries(positionals).map(([name, { isRequired, isMany, followsDashes }]) => {
    const word = `${kebab(name)}${isMany ? '..' : ''}`;
    if (followsDashes) return `-- <${word}>`;
    return isRequired ? `<${word}>` : `[${word}]`;
  });
  return [names[0], ...shown].join(' ');
}

/** The help text of a command. @param program the usage prefix, such as `quorate `. */
export function describeCommand(command: Command, program: string): Promise<string> {
  const { names, describe, positionals, flags, examples, notes } = command;
  const usage = usageOf(command);
  const help = yargs()
    .locale('en')
    .updateStrings({ 'Positionals:': 'Arguments:', 'Options:': 'Flags:' })
    .usage(`${program}${usage}\n\n${describe}`)
    // Yargs documents positionals only within a command; `$0` is its default command.
    .command(usage.replace(names[0], '$0').replace(' -- ', ' '), false, (own) => {
      for (const [name, argument] of Object.entries(positionals)) {
        own.positional(kebab(name), { describe: argument.describe });
      }
      return own;
    })
    .epilogue(typeof notes === 'string' ? notes : notes())
    .wrap(Math.max(80, Math.min(100, process.stdout.columns ?? 100)))
    .help(false)
    .version(false);
  help.group([], 'Arguments:');
  for (const group of flagGroups) {
    const members = Object.keys(flags).filter((name) => (flags[name]?.group ?? 'Flags') === group);
    help.group(members.map(kebab), `${group}:`);
  }
  // Types are omitted so that yargs does not append [string] or [boolean] to each line.
  for (const [name, { letter, describe: meaning }] of Object.entries(flags)) {
    help.option(kebab(name), { describe: meaning, ...(letter && { alias: letter }) });
  }
  // Beside a description, a long command would be wrapped and could not be copied.
  for (const [line, meaning] of examples)
    help.example(`# ${meaning}`, '').example(line.replaceAll('$0 ', program), '');
  return help.getHelp();
}

/** The first argument when a completion script asks for candidates. */
export const completionRequest = '--get-yargs-completions';

/** The completion script for bash, zsh or fish. */
export function completionScript(shell: string): Promise<string> {
  // Yargs takes the dialect from $SHELL, both now and when the script calls back.
  process.env['SHELL'] = shell;
  const callback = `quorate ${completionRequest}`;
  return new Promise((resolve) => {
    yargs()
      .scriptName('quorate')
      .completion()
      .parseSync(['completion'], {}, (_error, _parsed, script) =>
        resolve(script.replace(callback, `env SHELL=${shell} ${callback}`)),
      );
  });
}

/** Candidates for the last of the words. Without any, the shell completes file names. */
export async function completeWords(
  words: readonly string[],
  commands: readonly Command[],
): Promise<readonly string[]> {
  const parser = yargs().help(false).version(false).exitProcess(false);
  const [command] = words
    .slice(0, -1)
    .flatMap((word) => commands.filter(({ names }) => names.includes(word)));
  if (command === undefined) {
    for (const { names, describe } of commands) parser.command(names[0], describe);
    return parser.getCompletion(['']);
  }
  const hasChoices = findFlag(words.at(-2) ?? '', command.flags)?.flag.choices !== undefined;
  if (!hasChoices && !words.at(-1)?.startsWith('-')) return [];
  for (const [name, { describe, letter, choices }] of Object.entries(command.flags)) {
    parser.option(kebab(name), {
      describe,
      ...(choices && { choices }),
      ...(letter && { alias: letter }),
    });
  }
  return parser.getCompletion(hasChoices ? words.slice(-2) : ['--']);
}
