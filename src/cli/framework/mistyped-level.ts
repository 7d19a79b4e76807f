/** Recognizes a word that was probably meant as a consistency level. */
import { quote } from '../../base/quote.ts';
import type { Warn } from '../../config/source-line.ts';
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
 * Checks the last of several keys in a console, where a level may stand in the same place. Many
 * ordinary keys are one edit away from a short level (`tree`, `call`), so a script fails only for a
 * misspelled QUORUM or a scoped level such as LOCAL_ONE.
 *
 * @throws QuorateError CONFIGURATION if the word is more likely a level than a key.
 */
export function checkLastKey(word: Word, isInteractive: boolean, warn: Warn): void {
  const level = resembledLevel(word);
  if (level === undefined) return;
  const { text } = word;
  const isScoped = scope.test(text) && /^[A-Z_]+$/.test(text);
  const isUnmistakable = isScoped || /^(local_|each_)?q[a-z]+$/i.test(text);
  if (isInteractive || isUnmistakable) {
    throw usageError(
      `${quote(text)} is not a level. Did you mean ${level}? If it is a key, put it in quotes.`,
    );
  }
  if (text === text.toUpperCase())
    warn(`${quote(text)} is read as a key, not as the level ${level}`);
}
