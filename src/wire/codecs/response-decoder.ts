/**
 * Decodes the responses that carry values, for clients. The results equal the generated decoders',
 * but JSON values are built in one pass, which halves the time for lists and watches.
 */

import { BinaryReader } from '@bufbuild/protobuf/wire';
import {
  GetResponse,
  KeyValue,
  ListResponse,
  PutResponse,
  WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { ownedBytes } from '../../base/bytes.ts';
import { decodePlainJson } from '../json/plain-json-decoder.ts';
import { splitJson } from '../json/split-json.ts';
import { bytes } from '../protobuf/protobuf.ts';

export function decodeGetResponse(message: Buffer): GetResponse {
  return decodeRead(new BinaryReader(message), message, message.length);
}

/** Decodes a PutResponse or DeleteResponse, which share a layout. */
export function decodeWriteResponse(message: Buffer): PutResponse {
  // An applied write begins with its version, and has no value.
  if (message[0] === bytes(1)) return PutResponse.decode(message);
  const { nested, rest } = splitNested(message, 5, decodeRead);
  return { ...PutResponse.decode(rest), current: nested.at(-1) };
}

export function decodeListResponse(message: Buffer): ListResponse {
  const { nested, rest } = splitNested(message, 1, decodeEntry);
  return { ...ListResponse.decode(rest), entries: nested };
}

export function decodeWatchResponse(message: Buffer): WatchResponse {
  const { nested, rest } = splitNested(message, 1, decodeEntry);
  const response = WatchResponse.decode(rest);
  return { ...response, changes: nested, position: ownedBytes(response.position) };
}

/** Decodes the part of `message` from the position of `reader` to `end`, and advances the reader. */
type PartDecoder<Message> = (reader: BinaryReader, message: Buffer, end: number) => Message;

const decodeRead = decoderOf(GetResponse, 4);
const decodeEntry = decoderOf(KeyValue, 7);

function decoderOf<Message extends Pick<GetResponse, 'valueForm'>>(
  generated: { decode(input: BinaryReader | Uint8Array, length?: number): Message },
  jsonField: number,
): PartDecoder<Message> {
  return (reader, message, end) => {
    const split = splitJson(reader, message, end, jsonField);
    const value = split && decodePlainJson(split.json);
    if (split === undefined || value === undefined) {
      return generated.decode(reader, end - reader.pos);
    }
    const decoded = generated.decode(split.rest);
    decoded.valueForm = { $case: 'json', value };
    reader.pos = end;
    return decoded;
  };
}

/** Decodes each occurrence of a message field, and returns the other fields still encoded. */
function splitNested<Message>(
  message: Buffer,
  field: number,
  decode: PartDecoder<Message>,
): { readonly nested: Message[]; readonly rest: Buffer } {
  const reader = new BinaryReader(message);
  const nested: Message[] = [];
  const others: Buffer[] = [];
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const tag = reader.uint32();
    if (tag === bytes(field)) nested.push(decode(reader, message, reader.uint32() + reader.pos));
    else {
      reader.skip(tag & 7, tag >>> 3);
      others.push(message.subarray(start, reader.pos));
    }
  }
  return { nested, rest: Buffer.concat(others) };
}
