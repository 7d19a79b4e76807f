/** Decodes a `google.protobuf.Value` directly to a JavaScript value, without message objects. */
import { BinaryReader } from '@bufbuild/protobuf/wire';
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
} from './json-layout.ts';
import { jsonDepthMax } from './value-size.ts';

/**
 * Decodes a Value in the layout that standard encoders write, exactly as the generated decoder would.
 *
 * @returns `undefined` for any other input.
 */
export function decodePlainJson(encoded: Buffer): unknown {
  try {
    return readValue(new BinaryReader(encoded), encoded, encoded.length, 1);
  } catch {
    // The generated decoder accepts the input or reports the error.
    return undefined;
  }
}

const unusual = new Error('the value has an unusual layout');

/** Reads a Value that consists of one field and ends at `end`. */
function readValue(reader: BinaryReader, input: Buffer, end: number, depth: number): unknown {
  const tag = input[reader.pos++];
  let value: unknown;
  if (tag === stringTag) value = readString(reader, input, reader.uint32() + reader.pos);
  else if (tag === numberTag) value = reader.double();
  else if (tag === boolTag) value = reader.bool();
  else if (tag === nullTag && reader.uint32() === 0) value = null;
  else if (depth > jsonDepthMax || reader.uint32() + reader.pos !== end) throw unusual;
  else if (tag === structTag) value = readStruct(reader, input, end, depth);
  else if (tag === listTag) value = readList(reader, input, end, depth);
  else throw unusual;
  if (reader.pos !== end) throw unusual;
  return value;
}

function readList(reader: BinaryReader, input: Buffer, end: number, depth: number): unknown[] {
  const items: unknown[] = [];
  while (reader.pos < end) {
    items.push(readValue(reader, input, enter(reader, input, elementTag), depth + 1));
  }
  return items;
}

function readStruct(reader: BinaryReader, input: Buffer, end: number, depth: number): object {
  const record: Record<string, unknown> = {};
  while (reader.pos < end) {
    const memberEnd = enter(reader, input, elementTag);
    // Protobuf may omit an empty name.
    const hasName = input[reader.pos] === nameTag;
    const name = hasName ? readString(reader, input, enter(reader, input, nameTag)) : '';
    if (name === '__proto__' || enter(reader, input, memberValueTag) !== memberEnd) throw unusual;
    record[name] = readValue(reader, input, memberEnd, depth + 1);
  }
  return record;
}

/** Consumes the tag and length of a length-delimited field, and returns its end. */
function enter(reader: BinaryReader, input: Buffer, tag: number): number {
  if (input[reader.pos++] !== tag) throw unusual;
  return reader.uint32() + reader.pos;
}

/** Recent short ASCII strings by hash. Names repeat, and creating a string costs more than finding it. */
const recent: string[] = Array(1_024).fill('');
const recentBytesMax = 16;

function readString(reader: BinaryReader, input: Buffer, end: number): string {
  const start = reader.pos;
  reader.pos = end;
  if (end - start > recentBytesMax) return input.toString('utf8', start, end);
  let hash = 0;
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + (input[at] ?? 0)) | 0;
  const slot = hash & (recent.length - 1);
  const known = recent[slot] ?? '';
  if (spells(known, input, start, end)) return known;
  const text = input.toString('utf8', start, end);
  if (text.length === end - start) recent[slot] = text;
  return text;
}

function spells(text: string, input: Buffer, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let at = start; at < end; at++) if (input[at] !== text.charCodeAt(at - start)) return false;
  return true;
}
