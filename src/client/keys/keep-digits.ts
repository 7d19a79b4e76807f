/**
 * Keeps the stored digits of long numbers through a read-modify-write, in which the application sees
 * such a number as the nearest double.
 */
import { isDeepStrictEqual, types } from 'node:util';
import {
  LongNumber,
  parseExact,
  parseIfRounded,
  significantDigits,
} from '../../base/exact-json.ts';
import { invalidValue, isRecord } from '../../wire/value-proto.ts';
import { anyKind, type Codec } from './codec.ts';

/** A value, and the JSON text that its key had when it was read. */
export interface ReadValue<T> {
  readonly value: T;
  readonly text: string | undefined;
}

/** Wraps a codec so that it writes back the digits of the long numbers that it has read. */
export function keepDigits<T>(codec: Codec<T>): Codec<ReadValue<T>> {
  return {
    decode: (stored) => {
      const value = codec.decode(stored);
      if (!types.isPromise(value))
        return { value, text: stored.kind === 'json' ? stored.text : undefined };
      value.catch(() => undefined);
      throw invalidValue('update needs a codec that is not async', 'codec');
    },
    encode: ({ value, text = '' }) => {
      const encoded = codec.encode(value);
      // The default codec reads a JSON string and text alike.
      if (codec === anyKind && encoded.kind === 'text' && /^\s*"/.test(text))
        return { kind: 'json', json: value };
      if (encoded.kind !== 'json' || encoded.text !== undefined) return encoded;
      const storedDigits = text.match(/\d{16,}/g);
      if (storedDigits) rejectConverted(encoded.json, new Set(storedDigits));
      const exact = parseIfRounded(text);
      if (exact === undefined) return encoded;
      const json = withStoredDigits(encoded.json, { exact, read: parseExact(text) });
      return { kind: 'json', json };
    },
  };
}

/** Refuses `BigInt(id)` of a long integer that was read as a `number`, if that has changed its digits. */
function rejectConverted(json: unknown, storedDigits: ReadonlySet<string>): void {
  mapParts(json, (part) => rejectConverted(part, storedDigits));
  const isStored = (number: number | bigint) => storedDigits.has(String(number).replace('-', ''));
  if (typeof json !== 'bigint' || isStored(json)) return;
  const read = Number(json);
  if (read.toFixed() !== String(json) || !isStored(read)) return;
  throw invalidValue(`BigInt() has changed the stored ${read}: convert it with BigInt(String(n))`);
}

/** A stored value or a part of it, with its `LongNumber`s and as the application has read it. */
interface Stored {
  readonly exact: unknown;
  readonly read: unknown;
}

/**
 * Returns a copy of `json` in which each double that stands for a stored long number is that number.
 * Stored numbers that share a double could have changed places unnoticed, so the top-level members that
 * hold them must be unchanged.
 *
 * @throws QuorateError INVALID_VALUE if a double may stand for more than one number.
 */
export function withStoredDigits(json: unknown, stored: Stored): unknown {
  const written = numbersIn({ exact: json, read: json });
  const spellings = new Map(written.map((text) => [Number(text), new Set<string>()]));
  for (const text of numbersIn(stored)) spellings.get(Number(text))?.add(text);
  const restore = (part: unknown, read: unknown): unknown => {
    if (typeof part === 'number') return restoreNumber(part, part === read, spellings.get(part));
    return mapParts(part, (each, name) => restore(each, Object(read)[name]));
  };
  const restoreMember = (member: unknown, { exact, read }: Stored): unknown => {
    if (isDeepStrictEqual(member, read)) return exact;
    // This throws if the change has removed a number that may now be in another's place.
    restore(read, read);
    return restore(member, read);
  };
  if (!isRecord(json) || !isRecord(stored.read)) return restoreMember(json, stored);
  for (const name of Object.keys(stored.read))
    if (!Object.hasOwn(json, name)) restoreMember(undefined, partOf(stored, name));
  return mapParts(json, (member, name) => restoreMember(member, partOf(stored, name)));
}

function mapParts(json: unknown, map: (part: unknown, name: string | number) => unknown): unknown {
  if (Array.isArray(json)) return json.map(map);
  if (!isRecord(json)) return json;
  return Object.fromEntries(Object.entries(json).map(([name, part]) => [name, map(part, name)]));
}

function restoreNumber(number: number, isInPlace: boolean, spellings: Iterable<string> = []) {
  const [only, ...others] = spellings;
  if (only === undefined) return number;
  // In another place, a short double such as 1 may be unrelated to 1.00000000000000000001.
  const isShort = String(number).length <= 15;
  if (others.length === 0 && (isInPlace || !isShort))
    return only === String(number) ? number : new LongNumber(only);
  const long = [only, ...others].find(
    (text) => text !== String(number) && !(isShort && spellsDouble(text)),
  );
  if (long === undefined) return number;
  const message = `JavaScript cannot tell ${number} from the stored number ${long.slice(0, 40)}: store that number as a string`;
  throw invalidValue(message);
}

/** Whether a number is a double as C's `%.17g` prints it, such as 0.10000000000000001. */
function spellsDouble(text: string): boolean {
  return (
    text.includes('.') &&
    significantDigits(Number(text).toPrecision(17)) === significantDigits(text)
  );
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
