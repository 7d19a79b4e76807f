import { type BinaryReader, WireType } from '@bufbuild/protobuf/wire';

/** A message whose JSON value has been taken out. */
export interface SplitMessage {
  /** The encoded `google.protobuf.Value`. */
  readonly json: Buffer;
  /** The other fields, for the generated decoder. */
  readonly rest: Buffer;
}

/**
 * Takes the JSON value out of a message. The message lies between the position of `reader`,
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
  const others = [message.subarray(start, found.start), message.subarray(found.end, end)];
  return { json: message.subarray(found.payloadStart, found.end), rest: Buffer.concat(others) };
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
