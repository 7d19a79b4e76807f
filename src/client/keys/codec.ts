import { types } from 'node:util';
import { QuorateError } from '../../base/quorate-error.ts';
import { jsonDepthMax, type PlainValue } from '../../wire/value-proto.ts';

/**
 * Converts a program's values to stored ones and back. A stored value remembers whether it is text,
 * bytes or JSON, so a codec notices a value that another one wrote.
 */
export interface Codec<T> {
  /** What is stored. What it throws becomes INVALID_VALUE, and nothing is sent. */
  encode(value: T): StoredValue;
  /** The value of what is stored. What it throws becomes INVALID_VALUE. */
  decode(stored: StoredValue): T;
}

/** A value as the store keeps it. */
export type StoredValue = PlainValue;

/** Values that are text. */
export const text: Codec<string> = {
  encode: (value) => {
    if (typeof value !== 'string') throw invalidValue(`the value is ${kindOf(value)}, not text`);
    if (!value.isWellFormed()) throw notKept('', value);
    return { kind: 'text', text: value };
  },
  decode: (stored) => {
    if (stored.kind === 'text') return stored.text;
    throw otherKind('text', stored);
  },
};

/** Values that are bytes. Do not change an array until its put has ended. */
export const bytes: Codec<Uint8Array> = {
  encode: (value) => {
    if (types.isUint8Array(value)) return { kind: 'bytes', bytes: value };
    throw invalidValue(`the value is ${kindOf(value)}, not a Uint8Array`);
  },
  decode: (stored) => {
    if (stored.kind === 'bytes') return stored.bytes;
    throw otherKind('bytes', stored);
  },
};

/**
 * JSON values, converted as by `JSON.stringify`: a Date becomes text and a class instance a plain
 * object. Values whose content would be lost, such as NaN or a Map, are rejected. The order of
 * members is not kept.
 *
 * @param parse builds a `T` from the stored JSON, or throws. Without it, reads are not validated.
 */
export function json<T>(parse?: (value: unknown) => T): Codec<T> {
  return {
    encode: (value) => ({ kind: 'json', json: toJson(value, '', [], true) }),
    decode: (stored) => {
      if (stored.kind !== 'json') throw otherKind('json', stored);
      return parse === undefined ? (stored.json as T) : parse(stored.json);
    },
  };
}

/** What a client stores without a codec; of objects, only plain ones, arrays and `Uint8Array`. */
export type AnyValue = string | number | boolean | object | null;

/** Values that come back as the kind they were: text, bytes, and anything else as JSON. */
export const anyKind: Codec<unknown> = {
  encode: (value) => {
    if (typeof value === 'string') return text.encode(value);
    return types.isUint8Array(value)
      ? bytes.encode(value)
      : { kind: 'json', json: toJson(value, '', [], false) };
  },
  decode: (stored) => {
    if (stored.kind === 'text') return stored.text;
    return stored.kind === 'bytes' ? stored.bytes : stored.json;
  },
};

/**
 * The value as JSON has it.
 *
 * @param path where it is in the whole value, such as `.lines[2].price`; empty for the whole.
 * @param around the objects that it is in.
 * @param isLenient whether to convert values as `JSON.stringify` does instead of rejecting them.
 */
function toJson(value: unknown, path: string, around: object[], isLenient: boolean): unknown {
  if (isJsonScalar(value)) return value;
  if (typeof value !== 'object' || value === null) throw notKept(path, value);
  if (around.includes(value)) {
    throw invalidValue(`the value refers back to itself at ${path.slice(1)}: store a tree`);
  }
  // Deeper values are refused when they are sent.
  if (around.length > jsonDepthMax) return value;
  around.push(value);
  const part = (name: string, inner: unknown) => toJson(inner, path + name, around, isLenient);
  let copy: unknown;
  if (Array.isArray(value)) {
    copy = Array.from(value, (inner: unknown, index) =>
      isLenient && isOmitted(inner) ? null : part(`[${index}]`, inner),
    );
  } else if (isLenient && 'toJSON' in value && typeof value.toJSON === 'function') {
    copy = part('', value.toJSON());
  } else if (isLenient && types.isBoxedPrimitive(value)) {
    copy = part('', value.valueOf());
  } else if (isRecord(value, isLenient)) {
    const members = Object.entries(value).filter(([, inner]) =>
      isLenient ? !isOmitted(inner) : inner !== undefined,
    );
    const broken = members.find(([name]) => !name.isWellFormed());
    if (broken !== undefined) throw notKept(path, broken[0]);
    copy = Object.fromEntries(members.map(([name, inner]) => [name, part(`.${name}`, inner)]));
  } else throw notKept(path, value);
  around.pop();
  return copy;
}

/** Whether `JSON.stringify` omits a member with this value. */
function isOmitted(value: unknown): boolean {
  return value === undefined || typeof value === 'function' || typeof value === 'symbol';
}

function isJsonScalar(value: unknown): boolean {
  if (typeof value === 'string') return value.isWellFormed();
  return value === null || typeof value === 'boolean' || Number.isFinite(value);
}

/** Whether the members of an object are all there is to it. */
function isRecord(value: object, isLenient: boolean): boolean {
  if (isLenient) return Object.prototype.toString.call(value) === '[object Object]';
  const prototype: unknown = Object.getPrototypeOf(value);
  // Plain objects of another realm, such as a test runner's, have another Object.prototype.
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Refuses a part of a value that would not come back as it was, and says what to store instead. */
function notKept(path: string, part: unknown): QuorateError {
  const place = path === '' ? 'the value' : `value${path}`;
  return invalidValue(`${place} is ${kindOf(part)}: ${insteadOf(part)}`);
}

function kindOf(value: unknown): string {
  if (typeof value === 'string') {
    return value.isWellFormed() ? 'text' : 'text with half a surrogate pair';
  }
  if (typeof value === 'number' || value === undefined || value === null) return String(value);
  if (typeof value !== 'object') return `a ${typeof value}`;
  return `an instance of ${value.constructor?.name || 'no class'}`;
}

function insteadOf(value: unknown): string {
  switch (typeof value) {
    case 'undefined':
      return 'store null, or delete the key';
    case 'string':
      return 'store its bytes';
    case 'number':
    case 'bigint':
      return 'store it as text';
    case 'object':
      if (types.isPromise(value)) return 'await it first';
      if (types.isDate(value)) return 'store its toISOString() or getTime()';
      return 'store a plain object, or use a view with a codec';
    default:
      return 'only data can be stored';
  }
}

function invalidValue(message: string): QuorateError {
  return QuorateError.invalid('value', message, 'INVALID_VALUE');
}

function otherKind(expected: StoredValue['kind'], { kind }: StoredValue): QuorateError {
  const message = `the stored value is ${kind}, and ${expected} was expected: read it with another codec`;
  return new QuorateError('INVALID_VALUE', { expected, kind, mayHaveApplied: false }, message);
}
