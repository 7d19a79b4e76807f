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

/**
 * Checks the last of several keys in a console, where a level may stand in the same place.
 *
 * @throws QuorateError CONFIGURATION if the word resembles a level.
 */
export function checkLastKey(word: Word): void {
  const level = resembledLevel(word);
  if (level === undefined) return;
  throw usageError(
    `${quote(word.text)} is not a level. Did you mean ${level}? If it is a key, put it in quotes.`,
  );
}
