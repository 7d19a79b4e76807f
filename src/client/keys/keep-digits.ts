/**
 * Keeps the stored digits of long decimals through an `update`, whose callback sees each one as the
 * nearest double.
 */
import { LongNumber, parseIfRounded, significantDigits } from '../../base/exact-json.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Codec } from './codec.ts';

/** A value, and the JSON text that its key had when it was read. */
export interface ReadValue<T> {
  readonly value: T;
  readonly text: string | undefined;
}

/** Wraps a codec so that it writes back the digits of each long decimal that has not been changed. */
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
      return { kind: 'json', json: restore(encoded.json, stored, new Map(decimalsIn(stored))) };
    },
  };
}

/**
 * Returns a copy of `json` with the stored digits of each number that is still in its place.
 *
 * @throws QuorateError INVALID_VALUE if a rounded decimal has been moved or copied.
 */
function restore(json: unknown, stored: unknown, decimals: ReadonlyMap<number, string>): unknown {
  if (typeof json === 'number') {
    if (stored instanceof LongNumber && Number(stored.text) === json) return stored;
    const digits = stored === json ? undefined : decimals.get(json)?.slice(0, 40);
    if (digits === undefined) return json;
    const message = `the update would store the JSON number ${digits} as ${json}: leave it in its place, or store it as a string`;
    throw QuorateError.invalid('value', message, 'INVALID_VALUE');
  }
  if (typeof json !== 'object' || json === null) return json;
  const at = (name: string | number, part: unknown) =>
    restore(part, Object(stored)[name], decimals);
  if (Array.isArray(json)) return json.map((item, index) => at(index, item));
  return Object.fromEntries(Object.entries(json).map(([name, part]) => [name, at(name, part)]));
}

/** The long decimals by their doubles, except doubles that C's `%.17g` has printed. */
function decimalsIn(stored: unknown): (readonly [number, string])[] {
  if (!(stored instanceof LongNumber)) {
    return typeof stored === 'object' ? Object.values(stored ?? {}).flatMap(decimalsIn) : [];
  }
  const number = Number(stored.text);
  const isDouble = significantDigits(number.toPrecision(17)) === significantDigits(stored.text);
  return isDouble || !/[.e]/i.test(stored.text) ? [] : [[number, stored.text]];
}
