/** Detects words that a command would read differently than the user probably meant them. */
import { quote } from '../../base/quote.ts';
import type { Warn } from '../../server/config/source-line.ts';
import { nearest } from '../../server/config/suggestion.ts';
import type { Command, Word } from './command.ts';
import { needsDashedArguments } from './deprecated-syntax.ts';
import { usageError } from './exit-code.ts';
import { kebab } from './flags.ts';
import { unknownFlag } from './unknown-words.ts';

export interface ArgumentContext {
  readonly isConsole: boolean;
  readonly isInteractive: boolean;
  readonly warn: Warn;
}

/** Flags that take one value, although similar flags of other programs accumulate. */
const seeminglyRepeatable: ReadonlySet<string> = new Set([
  'prefix',
  'export',
  'config',
  'tlsCa',
  'users',
  'mode',
]);
const commentStart = /^#|^\/\/$/;
const commandSeparator = /;|&&|^(&|\|\|?)$/;

/**
 * Warns about suspicious words.
 *
 * @param positionals the words of the line that are not flags.
 * @throws QuorateError CONFIGURATION for an unknown flag, or a suspicious delete at the prompt.
 */
export function checkWords(
  line: readonly Word[],
  positionals: readonly Word[],
  command: Command,
  context: ArgumentContext,
): void {
  rejectUnknownFlags(positionals, command, context);
  if (context.isConsole && command.names[0] === 'delete')
    checkDeletedKeys(line, positionals, context);
  warnOfTypographicDashes(positionals, command, context.warn);
  if (line.some(({ text }) => text.includes('\ufffd')))
    context.warn('the command contains U+FFFD, which replaces invalid bytes: use UTF-8');
}

/** Overriding a flag is normal, but a user who repeats a list or a selection expects all values to count. */
export function repetitionWarning(name: string, { flags }: Command): string | undefined {
  const { isList, isRepeatable } = flags[name] ?? {};
  const warning = `--${kebab(name)} is repeated, and all but its last value are ignored`;
  if (isList && !isRepeatable) return `${warning}: separate several values with commas`;
  return seeminglyRepeatable.has(name) ? warning : undefined;
}

/** Looks for a trailing comment or a second command, whose words a console would delete as keys. */
function checkDeletedKeys(
  line: readonly Word[],
  keys: readonly Word[],
  { isInteractive, warn }: ArgumentContext,
): void {
  const suspect =
    keys.slice(1).find(({ text, isQuoted }) => !isQuoted && commentStart.test(text)) ??
    keys.slice(0, -1).find(({ text, isQuoted }) => !isQuoted && commandSeparator.test(text)) ??
    line.slice(0, -1).find(({ suffix = '' }) => commandSeparator.test(suffix));
  if (suspect === undefined) return;
  const problem = `${quote(suspect.text)} and the words after it are read as keys to delete: put a comment or another command on its own line, and such a key in quotes`;
  if (isInteractive) throw usageError(problem);
  warn(problem);
}

function rejectUnknownFlags(
  words: readonly Word[],
  command: Command,
  { isConsole, isInteractive, warn }: ArgumentContext,
): void {
  const positionals = Object.values(command.positionals);
  const allowsDashes = isConsole && needsDashedArguments(words.length, command);
  for (const [index, { text, isQuoted }] of words.entries()) {
    if (isQuoted || !/^-./.test(text)) continue;
    if (positionals[index]?.canBeNegative && /^-\d+(\.\d+)?$/.test(text)) continue;
    const isTypo =
      text.startsWith('--') && nearest(text.replace(/=.*/s, ''), Object.keys(command.flags));
    const isTypedFlag = isInteractive && /^--[a-z]/.test(text);
    if (isTypo || isTypedFlag || !allowsDashes) throw unknownFlag(text, command);
    if (/^--?[a-z]/i.test(text))
      warn(
        `${quote(text)} is not a flag, so it is read as a key or value: if you meant that, put it in quotes`,
      );
  }
}

/** Word processors and chat programs replace `--` with a single long dash. */
function warnOfTypographicDashes(words: readonly Word[], { flags }: Command, warn: Warn): void {
  for (const { text, isQuoted } of words) {
    const [, name] = /^[\u2010-\u2015\u2212]+-?([a-z-]+)(?:=|$)/.exec(text) ?? [];
    if (isQuoted || name === undefined || !Object.keys(flags).map(kebab).includes(name)) continue;
    warn(
      `a word with a typographic dash is read as an argument, not as the flag --${name}: type two hyphens`,
    );
  }
}
