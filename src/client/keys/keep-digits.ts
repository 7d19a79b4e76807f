/**
 * Keeps the stored digits of long numbers through a read-modify-write, in which the application sees
 * such a number as the nearest double.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  isInteger,
  LongNumber,
  parseExact,
  parseIfRounded,
  significantDigits,
} from '../../base/exact-json.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Codec } from './codec.ts';

/** A value, and the JSON text that its key had when it was read. */
export interface ReadValue<T> {
  readonly value: T;
  readonly text: string | undefined;
}

/** Wraps a codec so that it writes back the digits of the long numbers that it has read. */
export function keepDigits<T>(codec: Codec<T>): Codec<ReadValue<T>> {
  return {
    decode: (stored) => ({
      value: codec.decode(stored),
      text: stored.kind === 'json' ? stored.text : undefined,
    }),
    encode: ({ value, text = '' }) => {
      const encoded = codec.encode(value);
      if (encoded.kind !== 'json' || encoded.text !== undefined) return encoded;
      const exact = parseIfRounded(text);
      if (exact === undefined) return encoded;
      return {
        kind: 'json',
        json: withStoredDigits(encoded.json, { exact, read: parseExact(text) }),
      };
    },
  };
}

/** A stored value or a part of it, with its `LongNumber`s and as the application has read it. */
interface Stored {
  readonly exact: unknown;
  readonly read: unknown;
}

/**
 * Returns a copy of `json` in which each double that stands for a stored long number is that number.
 *
 * @throws QuorateError INVALID_VALUE if a double may stand for more than one number.
 */
export function withStoredDigits(json: unknown, stored: Stored): unknown {
  const spellings = new Map<number, Set<string>>();
  for (const text of numbersIn(stored))
    spellings.set(Number(text), (spellings.get(Number(text)) ?? new Set<string>()).add(text));
  /** @param isShifted whether the part is in a rearranged array, where `before` may be another item. */
  const restore = (part: unknown, before: Stored, isShifted: boolean): unknown => {
    const isUnchanged = isDeepStrictEqual(part, before.read);
    if (isUnchanged && !isShifted) return before.exact;
    if (typeof part === 'number') return restoreNumber(part, isUnchanged, spellings.get(part));
    if (typeof part !== 'object' || part === null) return part;
    if (Array.isArray(part)) {
      const mayHaveMoved = isShifted || !keepsPositions(part, before.read);
      return part.map((item, index) => restore(item, partOf(before, index), mayHaveMoved));
    }
    return Object.fromEntries(
      Object.entries(part).map(([name, member]) => [
        name,
        restore(member, partOf(before, name), isShifted),
      ]),
    );
  };
  return restore(json, stored, false);
}

/** Whether an array differs from the one that was read only by appended items, or in a single item. */
function keepsPositions(items: readonly unknown[], read: unknown): boolean {
  if (!Array.isArray(read)) return false;
  const changes = read.filter((item, index) => !isDeepStrictEqual(item, items[index])).length;
  if (changes !== 1 || items.length !== read.length) return changes === 0;
  // Shifting items that were read as equal would also change only one.
  return !read.some((item, index) => isDeepStrictEqual(item, read[index + 1]));
}

function restoreNumber(number: number, isInPlace: boolean, spellings: Iterable<string> = []) {
  const [only, ...others] = spellings;
  if (only === undefined) return number;
  // In another place, a short double such as 1 may be unrelated to 1.00000000000000000001.
  if (others.length === 0 && (isInPlace || String(number).length > 15))
    return only === String(number) ? number : new LongNumber(only);
  const long = [only, ...others].find((text) => !spellsDouble(text));
  if (long === undefined) return number;
  const message = `JavaScript cannot tell ${number} from the stored number ${long.slice(0, 40)}: store that number as a string`;
  throw QuorateError.invalid('value', message, 'INVALID_VALUE');
}

/** Whether a number is a double as JavaScript prints it, or a fraction as C's `%.17g` does. */
function spellsDouble(text: string): boolean {
  const number = Number(text);
  if (String(number) === text) return true;
  return !isInteger(text) && significantDigits(number.toPrecision(17)) === significantDigits(text);
}

/** The stored text of each number that was read as a double. */
function numbersIn(stored: Stored): string[] {
  const { exact, read } = stored;
  if (typeof read === 'number') return [exact instanceof LongNumber ? exact.text : String(read)];
  if (typeof read !== 'object' || read === null) return [];
  return Object.keys(read).flatMap((name) => numbersIn(partOf(stored, name)));
}

function partOf({ exact, read }: Stored, name: string | number): Stored {
  return { exact: Object(exact)[name], read: Object(read)[name] };
}
