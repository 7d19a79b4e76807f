import { type BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { decodeJsonText } from './json-decoder.ts';

/** A message whose JSON value has been taken out. */
export interface SplitMessage {
  /** The value as JSON text: a view of the scratch buffer, valid until the next conversion. */
  readonly text: Buffer;
  /** The other fields, for the generated decoder. */
  readonly rest: Buffer;
}

/**
 * Converts the JSON value of a message in one pass. The message lies between the position of `reader`,
 * which is preserved, and `end`.
 *
 * @param field the number of `json`. The text and binary members of its oneof are the two before it.
 * @returns `undefined` if the generated code must decode the whole message, because it has no JSON
 * value or is unusual in any way.
 */
export function splitJson(
  reader: BinaryReader,
  message: Buffer,
  end: number,
  field: number,
): SplitMessage | undefined {
  const start = reader.pos;
  const found = findField(reader, end, field);
  reader.pos = start;
  if (found === undefined) return undefined;
  const text = decodeJsonText(message.subarray(found.payloadStart, found.end));
  if (text === undefined) return undefined;
  const others = [message.subarray(start, found.start), message.subarray(found.end, end)];
  return { text, rest: Buffer.concat(others) };
}

interface FieldPosition {
  readonly start: number;
  readonly payloadStart: number;
  readonly end: number;
}

/** Accepts only varints and length-delimited fields that have one-byte tags and occur once. */
function findField(reader: BinaryReader, end: number, wanted: number): FieldPosition | undefined {
  let found: FieldPosition | undefined;
  let excludedFields = 1 | (1 << (wanted - 1)) | (1 << (wanted - 2));
  try {
    while (reader.pos < end) {
      const start = reader.pos;
      const tag = reader.uint32();
      const field = tag >>> 3;
      const isDelimited = (tag & 7) === WireType.LengthDelimited;
      if (reader.pos !== start + 1 || (excludedFields & (1 << field)) !== 0) return undefined;
      excludedFields |= 1 << field;
      const length = reader.uint32();
      if ((tag & 7) === WireType.Varint) continue;
      if (!isDelimited) return undefined;
      if (field === wanted) found = { start, payloadStart: reader.pos, end: reader.pos + length };
      reader.pos += length;
    }
  } catch {
    // The generated decoder reports the error.
    return undefined;
  }
  return reader.pos === end ? found : undefined;
}
