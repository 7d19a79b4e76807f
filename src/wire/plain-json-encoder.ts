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
  try {
    encoded = encodeMessage((writer) => writeValue(writer, json, 1));
  } catch (error: unknown) {
    if (error === notPlain) return undefined;
    throw error;
  }
  if (encoded.length > encodedJsonBytesMax) return undefined;
  const mayBeTooLong = encoded.length * textGrowth > valueBytesMax;
  return mayBeTooLong && Buffer.byteLength(JSON.stringify(json)) > valueBytesMax
    ? undefined
    : encoded;
}

const notPlain = new Error('the value is not plain JSON');

function writeValue(writer: BinaryWriter, json: unknown, depth: number): void {
  if (typeof json === 'string') writeString(writer, stringTag, json);
  else if (typeof json === 'number' && Number.isFinite(json)) writer.uint32(numberTag).double(json);
  else if (typeof json === 'boolean') writer.uint32(boolTag).bool(json);
  else if (json === null) writer.uint32(nullTag).uint32(0);
  else if (typeof json !== 'object' || depth > jsonDepthMax) throw notPlain;
  else if (Array.isArray(json)) writeList(writer, json, depth);
  else if (Object.getPrototypeOf(json) !== Object.prototype) throw notPlain;
  else writeStruct(writer, json as Record<string, unknown>, depth);
}

function writeList(writer: BinaryWriter, items: readonly unknown[], depth: number): void {
  writer.uint32(listTag).fork();
  for (const item of items) {
    writeValue(writer.uint32(elementTag).fork(), item, depth + 1);
    writer.join();
  }
  writer.join();
}

function writeStruct(writer: BinaryWriter, record: Record<string, unknown>, depth: number): void {
  writer.uint32(structTag).fork();
  for (const name of Object.keys(record)) {
    if (name === '__proto__') throw notPlain;
    writer.uint32(elementTag).fork();
    if (name !== '') writeString(writer, nameTag, name);
    writeValue(writer.uint32(memberValueTag).fork(), record[name], depth + 1);
    writer.join().join();
  }
  writer.join();
}

function writeString(writer: BinaryWriter, tag: number, text: string): void {
  if (!text.isWellFormed()) throw notPlain;
  writer.uint32(tag).string(text);
}
