/**
 * Keeps the stored digits of long numbers through a read-modify-write, in which the application sees
 * such a number as the nearest double.
 */
import { LongNumber, parseIfRounded, significantDigits } from '../../base/exact-json.ts';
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
      const stored = parseIfRounded(text);
      if (stored === undefined) return encoded;
      return { kind: 'json', json: withStoredDigits(encoded.json, stored) };
    },
  };
}

/**
 * Returns a copy of `json` in which each double that stands for a long number of `stored` is that number.
 *
 * @param stored the result of `parseIfRounded`.
 * @throws QuorateError INVALID_VALUE if a double may stand for more than one number.
 */
export function withStoredDigits(json: unknown, stored: unknown): unknown {
  const spellings = new Map<number, Set<string>>();
  for (const text of numbersIn(stored))
    spellings.set(Number(text), (spellings.get(Number(text)) ?? new Set<string>()).add(text));
  const restore = (part: unknown, before: unknown): unknown => {
    if (typeof part === 'number') return restoreNumber(part, before, spellings.get(part));
    if (typeof part !== 'object' || part === null) return part;
    const at = (name: string | number, each: unknown) => restore(each, Object(before)[name]);
    if (Array.isArray(part)) return part.map((item, index) => at(index, item));
    return Object.fromEntries(Object.entries(part).map(([name, each]) => [name, at(name, each)]));
  };
  return restore(json, stored);
}

/** @param before what was stored in the number's place. */
function restoreNumber(
  number: number,
  before: unknown,
  spellings: ReadonlySet<string> = new Set(),
) {
  const isInPlace = before instanceof LongNumber && Number(before.text) === number;
  const long = [...spellings].find((text) => !spellsDouble(text));
  if (long === undefined) return isInPlace ? before : number;
  // In another place, a short double such as 1 may be unrelated to 1.00000000000000000001.
  if (spellings.size === 1 && (isInPlace || String(number).length > 15))
    return new LongNumber(long);
  const message = `JavaScript cannot tell ${number} from the stored number ${long.slice(0, 40)}: store that number as a string`;
  throw QuorateError.invalid('value', message, 'INVALID_VALUE');
}

/** Whether a number is a double as JavaScript prints it, or a fraction as C's `%.17g` does. */
function spellsDouble(text: string): boolean {
  const number = Number(text);
  if (String(number) === text) return true;
  return (
    /[.e]/i.test(text) && significantDigits(number.toPrecision(17)) === significantDigits(text)
  );
}

function numbersIn(json: unknown): string[] {
  if (json instanceof LongNumber) return [json.text];
  if (typeof json === 'number') return [String(json)];
  return typeof json === 'object' ? Object.values(json ?? {}).flatMap(numbersIn) : [];
}
