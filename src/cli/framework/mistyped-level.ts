/** Recognizes a word that was probably meant as a consistency level. */
import { quote } from '../../base/quote.ts';
import { nearest } from '../../config/suggestion.ts';
import { type ConsistencyLevel, consistencyLevels } from '../../model/consistency-level.ts';
import type { Word } from './command.ts';
import { usageError } from './exit-code.ts';

/** Cassandra's data center scopes, as in LOCAL_QUORUM. */
const scope = /^(LOCAL|EACH)[_-]?/;
/** Cassandra's other levels, and their closest equivalents. */
const equivalents: ReadonlyMap<string, ConsistencyLevel> = new Map([
  ['ANY', 'ONE'],
  ['SERIAL', 'QUORUM'],
]);

/** The level that an unquoted word resembles, if any. */
export function resembledLevel({ text, isQuoted }: Word): string | undefined {
  if (isQuoted) return undefined;
  const name = text.toUpperCase().replace(scope, '');
  return equivalents.get(name) ?? nearest(name, consistencyLevels);
}

/** Refuses a last key that resembles a level in a console, or is exactly a level in a shell. */
export function checkLastKey(word: Word, isConsole: boolean): void {
  const level = resembledLevel(word);
  if (level === undefined || !(isConsole || word.text === level)) return;
  const advice = isConsole
    ? `is not a level. Did you mean ${level}? If it is a key, put it in quotes.`
    : `may be a level or a key: write -c ${level}, or put the keys after --`;
  throw usageError(`${quote(word.text)} ${advice}`);
}
