/** Encodes a JavaScript value as a `google.protobuf.Value`, validating it in the same pass. */
import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { valueBytesMax } from '../base/limits.ts';
import {
  boolTag,
  elementTag,
  listTag,
  memberValueTag,
  nameTag,
  nullTag,
  numberTag,
  stringTag,
  structTag,
  textGrowth,
} from './json-layout.ts';
import { encodeMessage } from './protobuf.ts';
import { encodedJsonBytesMax, jsonDepthMax } from './value-size.ts';

/**
 * Encodes a value that consists only of plain objects, arrays and JSON scalars, exactly as the
 * generated encoder would.
 *
 * @returns `undefined` if the value has any other part, or is invalid.
 */
export function encodePlainJson(json: unknown): Buffer | undefined {
  let encoded: Buffer;
  let excessBytes = 0;
  try {
    encoded = encodeMessage((writer) => {
      excessBytes = writeValue(writer, json, 1);
    });
  } catch (error: unknown) {
    if (error === notPlain) return undefined;
    throw error;
  }
  if (encoded.length > encodedJsonBytesMax) return undefined;
  if (encoded.length + excessBytes <= valueBytesMax) return encoded;
  return Buffer.byteLength(JSON.stringify(json)) <= valueBytesMax ? encoded : undefined;
}

const notPlain = new Error('the value is not plain JSON');
/** The longest number has 25 characters, and is encoded in 9 bytes. Booleans and null differ less. */
const scalarExcessBytes = 16;
/** A character that JSON escapes, or a surrogate. */
const unusualCharacter = /[^ !#-[\]-\ud7ff\ue000-\uffff]/;

/**
 * Like the functions below, returns by how many bytes the JSON text can exceed what was written. That
 * bound spares most values a `JSON.stringify` to check their size.
 */
function writeValue(writer: BinaryWriter, json: unknown, depth: number): number {
  if (typeof json === 'string') return writeString(writer, stringTag, json);
  if (typeof json === 'object' && json !== null) {
    if (depth > jsonDepthMax) throw notPlain;
    if (Array.isArray(json)) return writeList(writer, json, depth);
    if (Object.getPrototypeOf(json) !== Object.prototype) throw notPlain;
    return writeStruct(writer, json as Record<string, unknown>, depth);
  }
  if (typeof json === 'number' && Number.isFinite(json)) writer.uint32(numberTag).double(json);
  else if (typeof json === 'boolean') writer.uint32(boolTag).bool(json);
  else if (json === null) writer.uint32(nullTag).uint32(0);
  else throw notPlain;
  return scalarExcessBytes;
}

function writeList(writer: BinaryWriter, items: readonly unknown[], depth: number): number {
  let excessBytes = 0;
  writer.uint32(listTag).fork();
  for (const item of items) {
    excessBytes += writeValue(writer.uint32(elementTag).fork(), item, depth + 1);
    writer.join();
  }
  writer.join();
  return excessBytes;
}

function writeStruct(writer: BinaryWriter, record: Record<string, unknown>, depth: number): number {
  let excessBytes = 0;
  writer.uint32(structTag).fork();
  for (const name of Object.keys(record)) {
    if (name === '__proto__') throw notPlain;
    writer.uint32(elementTag).fork();
    if (name !== '') excessBytes += writeString(writer, nameTag, name);
    excessBytes += writeValue(writer.uint32(memberValueTag).fork(), record[name], depth + 1);
    writer.join().join();
  }
  writer.join();
  return excessBytes;
}

function writeString(writer: BinaryWriter, tag: number, text: string): number {
  writer.uint32(tag).string(text);
  if (!unusualCharacter.test(text)) return 0;
  if (!text.isWellFormed()) throw notPlain;
  return text.length * (textGrowth - 1);
}
