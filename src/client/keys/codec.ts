import { types } from 'node:util';
import { valueBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { jsonDepthMax } from '../../wire/json/value-size.ts';
import {
  describeObject,
  invalidValue,
  isRecord,
  jsonAsRead,
  type PlainValue,
} from '../../wire/value-proto.ts';
import { asyncValidator, parserOf, type StandardSchema, synchronous } from './validator.ts';

/**
 * Converts between application values and stored values. Stored values are tagged as text, bytes or
 * JSON, so a codec can detect a value of the wrong kind.
 */
export interface Codec<T> {
  /** Encodes a value. If it throws, the call fails with INVALID_VALUE before anything is sent. */
  encode(value: T): StoredValue;
  /** Decodes a stored value. If it throws, the call fails with INVALID_VALUE and names the key. */
  decode(stored: StoredValue): T;
}

/** A stored value, tagged with its `kind`: text, bytes or JSON. */
export type StoredValue = PlainValue;

/** Codec for strings. */
export const text: Codec<string> = {
  encode: (value) => {
    if (typeof value !== 'string') throw invalidValue(`the value is ${kindOf(value)}, not text`);
    if (!value.isWellFormed()) throw unstorable('', value);
    return { kind: 'text', text: value };
  },
  decode: (stored) => {
    if (stored.kind === 'text') return stored.text;
    throw kindMismatch('text', stored);
  },
};

/** Codec for binary values. Do not modify an array until its put has settled. */
export const bytes: Codec<Uint8Array> = {
  encode: (value) => {
    if (types.isUint8Array(value)) return { kind: 'bytes', bytes: value };
    throw invalidValue(`the value is ${kindOf(value)}, not a Uint8Array`);
  },
  decode: (stored) => {
    if (stored.kind === 'bytes') return stored.bytes;
    throw kindMismatch('bytes', stored);
  },
};

/**
 * JSON values, converted as by `JSON.stringify`: a Date becomes text and a class instance a plain
 * object. Values whose content would be lost, such as NaN, an invalid Date or a Map, are rejected.
 * The order of members is not kept. A `bigint` is stored as an exact JSON integer.
 *
 * @param validator a Standard Schema, or a function that builds a `T` from the stored JSON or throws.
 * It must be synchronous. Reads return its output. Each write runs it on the value as a read will
 * return it, and discards its output. Without it, values are not validated.
 */
export function json<T>(validator: StandardSchema<T>): Codec<T>;
/** JSON values, validated by a function that builds a `T` or throws, if one is given. */
export function json<T>(validator?: (value: unknown) => T): Codec<T>;
export function json<T>(validator?: StandardSchema<T> | ((value: unknown) => T)): Codec<T> {
  const parse = validator === undefined ? undefined : parserOf(validator);
  return {
    encode: (value) => {
      const encoded = encodeJson(value, true);
      if (parse !== undefined) synchronous(parse(jsonAsRead(encoded.json)), asyncValidator);
      return encoded;
    },
    decode: (stored) => {
      if (stored.kind !== 'json') throw kindMismatch('json', stored);
      return parse === undefined ? (stored.json as T) : parse(stored.json);
    },
  };
}

/** A value that needs no codec. Objects must be plain objects, arrays or `Uint8Array`s. */
export type AnyValue = string | number | bigint | boolean | object | null;

/** The default codec: stores strings as text, `Uint8Array`s as bytes, and other values as JSON. */
export const anyKind: Codec<unknown> = {
  encode: (value) => {
    if (typeof value === 'string') return text.encode(value);
    return types.isUint8Array(value) ? bytes.encode(value) : encodeJson(value, false);
  },
  decode: (stored) => {
    if (stored.kind === 'text') return stored.text;
    return stored.kind === 'bytes' ? stored.bytes : stored.json;
  },
};

/** The position of {@link toJson} within the root value. */
interface Walk {
  /** The enclosing objects, for cycle detection. */
  readonly ancestors: object[];
  /** The names and indexes that lead to the current value. They are formatted only for an error. */
  readonly path: (string | number)[];
  /** Whether to convert values as `JSON.stringify` does instead of rejecting them. */
  readonly isLenient: boolean;
  /** A lower bound on the JSON text so far. It stops the copy of a value that is far too large. */
  bytes: number;
}

function encodeJson(value: unknown, isLenient: boolean): StoredValue & { kind: 'json' } {
  return { kind: 'json', json: toJson(value, { ancestors: [], path: [], isLenient, bytes: 0 }) };
}

/** Adds `bytes` to the bound, and the length of `part` if that is a string. */
function count(walk: Walk, bytes: number, part?: unknown): void {
  walk.bytes += bytes + (typeof part === 'string' ? part.length : 0);
  if (walk.bytes > valueBytesMax)
    throw invalidValue(`the value exceeds the limit of ${valueBytesMax} bytes as JSON`);
}

/** Validates a value and returns a copy that contains only JSON types. */
function toJson(value: unknown, walk: Walk): unknown {
  count(walk, 0, value);
  if (isJsonScalar(value)) return value;
  const { ancestors, isLenient } = walk;
  if (typeof value !== 'object' || value === null) throw unstorable(formatPath(walk), value);
  if (ancestors.includes(value)) {
    const place = formatPath(walk).slice(1);
    throw invalidValue(`the value has a circular reference at ${place}: remove the cycle`);
  }
  // The request encoder rejects values that are nested too deeply.
  if (ancestors.length > jsonDepthMax) return value;
  ancestors.push(value);
  let copy: unknown;
  if (Array.isArray(value)) copy = copyItems(value, walk);
  else if (isLenient && 'toJSON' in value && typeof value.toJSON === 'function')
    copy = toJson(value.toJSON(), walk);
  else if (isLenient && types.isBoxedPrimitive(value)) copy = toJson(value.valueOf(), walk);
  else if (isCopyable(value, isLenient)) copy = copyMembers(value, walk);
  else throw unstorable(formatPath(walk), value);
  // The `toJSON` of Date and of date libraries returns null for an invalid date.
  if (copy === null && Number.isNaN(value.valueOf?.()))
    throw invalidValue(`value${formatPath(walk)} is an invalid date: correct it, or store null`);
  ancestors.pop();
  return copy;
}

function copyItems(items: readonly unknown[], walk: Walk): unknown[] {
  const copy: unknown[] = [];
  count(walk, 2 * items.length);
  for (const item of items) {
    copy.push(walk.isLenient && isOmitted(item) ? null : copyPart(copy.length, item, walk));
  }
  return copy;
}

function copyMembers(record: object, walk: Walk): object {
  const names = Object.keys(record);
  const isAbsent = walk.isLenient ? isOmitted : (part: unknown) => part === undefined;
  // A wide record is refused before it is copied. Each member takes five bytes or more, as in `"":0,`.
  if (5 * names.length > valueBytesMax)
    count({ ...walk }, 5 * Object.values(record).filter((part) => !isAbsent(part)).length);
  // Spreading copies an object's layout at once, and keeps a member named `__proto__` as data.
  const copy: Record<string, unknown> = { ...record };
  for (const symbol of Object.getOwnPropertySymbols(copy)) Reflect.deleteProperty(copy, symbol);
  for (const name of names) {
    if (isAbsent(copy[name])) delete copy[name];
    else if (!name.isWellFormed()) throw unstorable(formatPath(walk), name);
    else count(walk, name.length + 4, copy[name]);
  }
  for (const name of names) {
    const member = copy[name];
    if (isJsonScalar(member) || !Object.hasOwn(copy, name)) continue;
    copy[name] = copyPart(name, member, walk);
  }
  return copy;
}

function copyPart(step: string | number, part: unknown, walk: Walk): unknown {
  walk.path.push(step);
  const copy = toJson(part, walk);
  walk.path.pop();
  return copy;
}

/** A location such as `.lines[2].price`; empty for the root. */
function formatPath({ path }: Walk): string {
  return path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('');
}

/** Whether `JSON.stringify` omits a member with this value. */
function isOmitted(value: unknown): boolean {
  return value === undefined || typeof value === 'function' || typeof value === 'symbol';
}

function isJsonScalar(value: unknown): boolean {
  if (typeof value === 'string') return value.isWellFormed();
  if (typeof value === 'number') return Number.isFinite(value);
  return value === null || typeof value === 'boolean' || typeof value === 'bigint';
}

function isCopyable(value: object, isLenient: boolean): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  // Plain objects of another realm, such as a test runner's, have another Object.prototype.
  return isRecord(value) && (isLenient || !prototype || Object.getPrototypeOf(prototype) === null);
}

/** Builds the error for a value that would not survive a round trip, with a suggested fix. */
function unstorable(path: string, part: unknown): QuorateError {
  const place = path === '' ? 'the value' : `value${path}`;
  return invalidValue(`${place} is ${kindOf(part)}: ${suggestionFor(part)}`);
}

function kindOf(value: unknown): string {
  if (typeof value === 'string') {
    return value.isWellFormed() ? 'text' : 'text with an unpaired surrogate';
  }
  if (typeof value === 'number' || value === undefined || value === null) return String(value);
  return typeof value === 'object' ? describeObject(value) : `a ${typeof value}`;
}

function suggestionFor(value: unknown): string {
  switch (typeof value) {
    case 'undefined':
      return 'store null, or delete the key';
    case 'string':
      return 'store its bytes';
    case 'number':
      return 'store it as text';
    case 'object':
      if (types.isPromise(value)) return 'await it first';
      if (types.isDate(value)) return 'store its toISOString() or getTime()';
      if ('rawJSON' in Object(value)) return 'store a bigint or a string';
      return 'store a plain object, or use a view with a codec';
    default:
      return 'only data can be stored';
  }
}

function kindMismatch(expected: StoredValue['kind'], { kind }: StoredValue): QuorateError {
  const message = `the stored value is ${kind}, and ${expected} was expected: read it with another codec`;
  return new QuorateError('INVALID_VALUE', { expected, kind, mayHaveApplied: false }, message);
}
