/** Errors for unknown commands and flags, with a suggestion where following it is safe. */
import type { QuorateError } from '../../base/quorate-error.ts';
import { quote } from '../../base/quote.ts';
import { redact } from '../../base/redact.ts';
import { nearest, similarSetting } from '../../config/suggestion.ts';
import type { Command } from './command.ts';
import { usageError } from './exit-code.ts';
import { kebab } from './flags.ts';

/** Never suggested: users tend to rerun a line with the suggestion and the same arguments. */
const destructive: ReadonlySet<string> = new Set([
  ...['delete', 'del', 'expire', 'import', 'migrate'],
  ...['--prefix', '--overwrite', '--rebuild', '--restore', '--accept-lost-records'],
  ...['--drop', '--force', '--yes'],
]);

/** What other stores call these commands. */
const synonyms: ReadonlyMap<string, string> = new Map([
  ['set', 'put'],
  ['ls', 'list'],
  ['keys', 'list'],
  ['scan', 'list'],
  ['health', 'status'],
  ['backup', 'export'],
]);

/** @param helpHint the sentence that says how to list the commands. */
export function unknownCommand(
  typed: string,
  names: readonly string[],
  helpHint: string,
): QuorateError {
  const suggestion = suggest(synonyms.get(typed.toLowerCase()) ?? nearest(typed, names)) ?? '.';
  return usageError(`unknown command ${quote(typed)}${suggestion} ${helpHint}`);
}

/** The error for a word that begins with a dash and is not a flag of the command. */
export function unknownFlag(word: string, { flags }: Command): QuorateError {
  const typed = word.replace(/=.*/s, '');
  const names = Object.keys(flags).map((name) => `--${kebab(name)}`);
  const advice =
    suggest(similarSetting(typed, names)) ?? '; text that begins with a dash goes after --';
  return usageError(`${redact(typed)} is not a flag${advice}`);
}

function suggest(word: string | undefined): string | undefined {
  return word === undefined || destructive.has(word) ? undefined : `. Did you mean ${word}?`;
}
