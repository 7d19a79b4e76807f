import { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';
import { type ConsistencyLevel, consistencyLevels } from './consistency-level.ts';
import { partitionerNames } from './partitioner.ts';
import { repairModes } from './repair-mode.ts';

/** Flags whose value is one of a few words, in any case and with any word separator. */

export { type ConsistencyLevel, consistencyLevels };

/** @throws QuorateError CONFIGURATION that lists the words. */
export function parseChoice<Word extends string>(
  text: string,
  words: readonly Word[],
  what: string,
): Word {
  const found = words.find((word) => normalize(word) === normalize(text));
  if (found !== undefined) return found;
  const known = words.length === 1 ? words.join() : `one of ${words.join(', ')}`;
  const message = `${quote(text)} is not a ${what}: use ${known}`;
  throw new QuorateError('CONFIGURATION', { text }, message);
}

function normalize(word: string): string {
  return word.toLowerCase().replace(/[-_\s]/g, '');
}

/** The value of a boolean word in any case, or `undefined` for other text. */
export function booleanOf(text: string): boolean | undefined {
  if (/^(true|1|yes|on)$/i.test(text.trim())) return true;
  return /^(false|0|no|off)$/i.test(text.trim()) ? false : undefined;
}

/** @param name the flag to name in the error. @throws QuorateError CONFIGURATION */
export function parseBoolean(text: string, name?: string): boolean {
  const value = booleanOf(text);
  if (value !== undefined) return value;
  const message = `${quote(text)} is not a boolean: use true/false, 1/0, yes/no or on/off`;
  throw new QuorateError('CONFIGURATION', { text }, name ? `${name}: ${message}` : message);
}

export const parseLevel = (text: string) => parseChoice(text, consistencyLevels, 'level');
export const parseMode = (text: string) => parseChoice(text, repairModes, 'mode');
export const parsePartitioner = (text: string) =>
  parseChoice(text, partitionerNames, 'partitioner');
