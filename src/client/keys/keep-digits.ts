/**
 * Keeps the stored spelling of numbers through a read-modify-write, in which the application sees a
 * long decimal as the nearest double.
 */
import {
  isLongInteger,
  LongNumber,
  mapNumbers,
  parseIfRounded,
  significantDigits,
} from '../../base/exact-json.ts';
import { invalidValue, isRecord } from '../../wire/value-proto.ts';
import { anyKind, type Codec } from './codec.ts';
import { synchronous } from './validator.ts';

/** A value, and the JSON text that its key had when it was read. */
export interface ReadValue<T> {
  readonly value: T;
  readonly text: string | undefined;
}

/** Wraps a codec so that it writes back the digits of the long numbers that it has read. */
export function keepDigits<T>(codec: Codec<T>): Codec<ReadValue<T>> {
  return {
    decode: (stored) => ({
      value: synchronous(codec.decode(stored), 'update needs a codec that is not async'),
      text: stored.kind === 'json' ? stored.text : undefined,
    }),
    encode: ({ value, text = '' }) => {
      const encoded = codec.encode(value);
      // The default codec reads a JSON string and text alike.
      if (codec === anyKind && encoded.kind === 'text' && /^\s*"/.test(text))
        return { kind: 'json', json: value };
      if (encoded.kind !== 'json' || encoded.text !== undefined) return encoded;
      const exact = parseIfRounded(text, true);
      if (exact === undefined) return encoded;
      const parse = (token: string) => (isLongInteger(token) ? BigInt(token) : Number(token));
      return { kind: 'json', json: withStoredDigits(encoded.json, exact, parse) };
    },
  };
}

/** Converts a part of a stored value to the form in which the application has read it. */
type Read = (exact: unknown) => unknown;

/**
 * Returns `json` with the stored spelling of each number that is still in its place, and of each double
 * that stands for a rounded number. Stored numbers that share a double could have changed places
 * unnoticed, so the top-level members that hold them must be unchanged.
 *
 * @param stored the stored value, with its `LongNumber`s.
 * @param parse returns the value that the application has read for the text of a `LongNumber`.
 * @throws QuorateError INVALID_VALUE if a double may stand for more than one number.
 */
export function withStoredDigits(
  json: unknown,
  stored: unknown,
  parse: (text: string) => number | bigint,
): unknown {
  const read: Read = (exact) => (exact instanceof LongNumber ? parse(exact.text) : exact);
  const spellings = spellingsOfRounded(json, stored, read);
  const restore = (number: unknown, exact: unknown): unknown => {
    const isInPlace = Object.is(number, read(exact));
    const texts = spellings.get(number);
    if (texts !== undefined) return restoreNumber(Number(number), isInPlace, texts);
    return isInPlace ? exact : number;
  };
  if (spellings.values().every(({ size }) => size === 1)) return mapNumbers(json, restore, stored);
  const restoreMember = (member: unknown, exact: unknown): unknown => {
    if (isUnchanged(member, exact, read)) return exact;
    // This throws if the change has removed a number that may now be in another's place.
    forEachNumber(exact, (number) => restore(read(number), number));
    return mapNumbers(member, restore, exact);
  };
  if (!isRecord(json) || !isStoredRecord(stored)) return restoreMember(json, stored);
  for (const [name, exact] of Object.entries(stored))
    if (!Object.hasOwn(json, name)) restoreMember(undefined, exact);
  return Object.fromEntries(
    Object.entries(json).map(([name, member]) => [name, restoreMember(member, stored[name])]),
  );
}

/** For each double in `json` that a rounded number was read as, the stored numbers that share it. */
function spellingsOfRounded(
  json: unknown,
  stored: unknown,
  read: Read,
): ReadonlyMap<unknown, ReadonlySet<string>> {
  const isRounded = (exact: unknown): exact is LongNumber =>
    exact instanceof LongNumber && typeof read(exact) === 'number' && exact.isRounded;
  const rounded = new Set<unknown>();
  forEachNumber(stored, (exact) => isRounded(exact) && rounded.add(read(exact)));
  const spellings = new Map<unknown, Set<string>>();
  if (rounded.size === 0) return spellings;
  forEachNumber(json, (number) => rounded.has(number) && spellings.set(number, new Set()));
  forEachNumber(stored, (exact) =>
    spellings.get(read(exact))?.add(isRounded(exact) ? exact.text : String(read(exact))),
  );
  return spellings;
}

function forEachNumber(json: unknown, visit: (number: unknown) => unknown): void {
  mapNumbers(json, (number) => {
    visit(number);
    return number;
  });
}

function isUnchanged(json: unknown, exact: unknown, read: Read): boolean {
  if (Array.isArray(exact)) {
    if (!Array.isArray(json) || json.length !== exact.length) return false;
    return exact.every((item, index) => isUnchanged(json[index], item, read));
  }
  if (!isStoredRecord(exact)) return Object.is(json, read(exact));
  const names = Object.keys(exact);
  if (!isRecord(json) || Object.keys(json).length !== names.length) return false;
  return names.every((name) => isUnchanged(Reflect.get(json, name), exact[name], read));
}

function isStoredRecord(exact: unknown): exact is Readonly<Record<string, unknown>> {
  if (typeof exact !== 'object' || exact === null) return false;
  return !Array.isArray(exact) && !(exact instanceof LongNumber);
}

function restoreNumber(number: number, isInPlace: boolean, spellings: ReadonlySet<string>) {
  // In another place, a short double such as 1 may be unrelated to 1.00000000000000000001.
  const isShort = String(number).length <= 15;
  const [first = ''] = spellings;
  if (spellings.size === 1 && (isInPlace || !isShort)) return new LongNumber(first);
  const long = [...spellings].find(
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
