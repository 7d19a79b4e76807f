/**
 * The size limits of a value, shared by every route. JSON has two: its text, and its encoding as a
 * `google.protobuf.Value`, which can be seven times longer and must fit in a gRPC response.
 */
import { LongNumber } from '../../base/exact-json.ts';
import { requestBytesMax, valueBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';

/**
 * Maximum JSON nesting. The generated decoder stops at 100 nested messages, and each level of
 * objects uses three.
 */
export const jsonDepthMax = 30;

/** The error for JSON that exceeds {@link jsonDepthMax}. */
export function nestedTooDeeply(): QuorateError {
  const message = `json is nested deeper than ${jsonDepthMax} levels`;
  return QuorateError.invalid('json', message, 'INVALID_VALUE');
}

/** Leaves room in a request for the key and the other fields. */
export const encodedJsonBytesMax = requestBytesMax - 2 * 1024;

/** @throws QuorateError INVALID_VALUE naming the field if a value is too long. */
export function checkValueBytes(field: string, bytes: number): void {
  if (bytes <= valueBytesMax) return;
  const message = `${field} has ${bytes} bytes, but the limit is ${valueBytesMax}`;
  throw QuorateError.invalid(field, message, 'INVALID_VALUE');
}

/** @throws QuorateError INVALID_VALUE if JSON would not fit in a gRPC message. */
export function checkEncodedJson(json: unknown): void {
  const bytes = encodedJsonBytes(json);
  if (bytes <= encodedJsonBytesMax) return;
  const message = `json takes ${bytes} bytes in a message, at most ${encodedJsonBytesMax} are allowed: store it as text`;
  throw QuorateError.invalid('json', message, 'INVALID_VALUE');
}

/** The length of JSON as a `google.protobuf.Value`, computed without encoding it. */
export function encodedJsonBytes(json: unknown): number {
  if (typeof json === 'number' || typeof json === 'bigint' || json instanceof LongNumber) return 9;
  if (typeof json === 'string') return delimited(Buffer.byteLength(json));
  if (typeof json !== 'object' || json === null) return 2;
  let bytes = 0;
  if (Array.isArray(json)) {
    for (const item of json) bytes += delimited(encodedJsonBytes(item));
  } else {
    for (const name of Object.keys(json)) {
      const nameBytes = name === '' ? 0 : delimited(Buffer.byteLength(name));
      bytes += delimited(nameBytes + delimited(encodedJsonBytes(Reflect.get(json, name))));
    }
  }
  return delimited(bytes);
}

/** A length-delimited field: a one-byte tag, a varint length and the payload. */
function delimited(bytes: number): number {
  return 1 + Math.ceil((32 - Math.clz32(bytes | 1)) / 7) + bytes;
}
