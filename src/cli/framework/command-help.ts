/** Wraps yargs for help layout and shell completion. Yargs is slow to load, so import this on demand. */
import yargs from 'yargs';
import { type Command, flagGroups } from './command.ts';
import { completionRequest, usageOf } from './command-parser.ts';
import { findFlag, kebab } from './flags.ts';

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
