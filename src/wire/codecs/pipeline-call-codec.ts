/** Encodes and decodes the calls in a PipelineRequest. */
import { type BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { asBuffer } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ListQuery } from '../../model/range-request.ts';
import type { KeyRequest } from '../../model/request.ts';
import { bytes, strictReader, varint } from '../protobuf/protobuf.ts';
import { type OutgoingRequest, writeRequest } from './outgoing-request.ts';
import { decodeList } from './range-proto.ts';
import { decodeRequest, decodeRequestIn } from './request-codec.ts';

const callTag = bytes(1);
const kinds = [
  undefined,
  undefined,
  'get',
  'put',
  'delete',
  undefined,
  'increment',
  'expire',
  'list',
] as const;
const kindTags = {
  get: bytes(2),
  put: bytes(3),
  delete: bytes(4),
  increment: bytes(6),
  expire: bytes(7),
  list: bytes(8),
} as const;

/** A call as a client sends it. A list has an encoded ListRequest. */
type OutgoingCall = OutgoingRequest | { readonly kind: 'list'; readonly encoded: Uint8Array };

/** A call as a node receives it. */
export type PipelinedRequest = KeyRequest | { readonly kind: 'list'; readonly query: ListQuery };
type Kind = PipelinedRequest['kind'];

/** A received call whose request is not yet decoded. */
export interface PipelineCall {
  readonly id: number;
  /** The caller's timeout; 0 if unset. */
  readonly timeoutMs: number;
  /** Encoded size of the call. */
  readonly bytes: number;
  /** Decodes the request. @throws QuorateError as the equivalent unary call would. */
  request(): PipelinedRequest;
}

/** Iterates over the calls in one message. */
export class PipelineCallReader {
  readonly #reader: BinaryReader;
  readonly #message: Buffer;

  constructor(message: Buffer) {
    this.#reader = strictReader(message);
    this.#message = message;
  }

  /** The next call; `undefined` after the last. @throws Error if the message is malformed. */
  next(): PipelineCall | undefined {
    const reader = this.#reader;
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag === callTag) return this.#call(reader);
      skipUnknown(reader, tag);
    }
    return undefined;
  }

  #call(reader: BinaryReader): PipelineCall {
    const end = reader.uint32() + reader.pos;
    if (end > reader.len) throw malformed();
    const begin = reader.pos;
    let id = 0;
    let timeoutMs = 0;
    let kind: Kind | undefined;
    let start = 0;
    let stop = 0;
    // Protobuf merges consecutive occurrences of the same request field.
    let earlier: Buffer[] | undefined;
    while (reader.pos < end) {
      const tag = reader.uint32();
      const known = kindOf(tag);
      if (tag === varint(1)) id = reader.uint32();
      else if (tag === varint(5)) timeoutMs = reader.uint32();
      else if (known !== undefined) {
        earlier = known === kind ? (earlier ?? []) : undefined;
        earlier?.push(this.#message.subarray(start, stop));
        kind = known;
        const length = reader.uint32();
        start = reader.pos;
        stop = start + length;
        reader.pos = stop;
      } else skipUnknown(reader, tag);
    }
    if (reader.pos !== end) throw malformed();
    const request = () => this.#request(kind, start, stop, earlier);
    return { id, timeoutMs, bytes: end - begin, request };
  }

  #request(
    kind: Kind | undefined,
    start: number,
    stop: number,
    earlier: readonly Buffer[] | undefined,
  ): PipelinedRequest {
    if (kind === undefined) {
      const message = 'no request: set one of get, put, delete, increment, expire and list';
      throw QuorateError.invalid('request', message);
    }
    if (earlier === undefined && kind !== 'list')
      return decodeRequestIn(kind, this.#reader, this.#message, { start, stop });
    const merged = Buffer.concat([...(earlier ?? []), this.#message.subarray(start, stop)]);
    return kind === 'list' ? { kind, query: decodeList(merged) } : decodeRequest(kind, merged);
  }
}

function kindOf(tag: number): Kind | undefined {
  return (tag & 7) === 2 ? kinds[tag >>> 3] : undefined;
}

function skipUnknown(reader: BinaryReader, tag: number): void {
  if (tag >>> 3 === 0) throw malformed();
  reader.skip(tag & 7, tag >>> 3);
}

function malformed(): Error {
  return new Error('a malformed call');
}

/** Collects calls into messages. */
export class PipelineMessageWriter {
  readonly #writer = new BinaryWriter();
  #bytes = 0;

  /** Roughly how many bytes the message has so far. */
  get bytes(): number {
    return this.#bytes;
  }

  add(id: number, call: OutgoingCall, timeoutMs: number): void {
    writeCall(this.#writer, id, call, timeoutMs);
    this.#bytes += callBytes(call);
  }

  /** Returns the message and resets the writer. */
  finish(): Buffer {
    this.#bytes = 0;
    return asBuffer(this.#writer.finish());
  }
}

/** Roughly how many bytes a call takes in a message. */
export function callBytes(call: OutgoingCall): number {
  if (call.kind === 'list') return call.encoded.length + overheadBytes;
  const { key, value } = call;
  if (value === undefined) return key.length + overheadBytes;
  const valueBytes = 'text' in value ? value.text.length : value.encoded.length;
  return key.length + valueBytes + overheadBytes;
}

const overheadBytes = 32;

/** Writes one call into a PipelineRequest. */
export function writeCall(
  writer: BinaryWriter,
  id: number,
  call: OutgoingCall,
  timeoutMs: number,
): void {
  writer.uint32(callTag).fork();
  writer.uint32(varint(1)).uint32(id);
  writer.uint32(kindTags[call.kind]).fork();
  if (call.kind === 'list') writer.raw(call.encoded);
  else writeRequest(writer, call);
  writer.join();
  writer.uint32(varint(5)).uint32(timeoutMs);
  writer.join();
}

/** Splits a message from {@link PipelineMessageWriter} into batches of at most `bytesMax`, or of one call. */
export function* splitCalls(
  message: Buffer,
  bytesMax: number,
): Iterable<{ readonly batch: Buffer; readonly calls: number }> {
  const reader = strictReader(message);
  let start = 0;
  let calls = 0;
  for (; reader.pos < reader.len; calls++) {
    const callStart = reader.pos;
    reader.uint32();
    reader.pos = reader.uint32() + reader.pos;
    if (calls === 0 || reader.pos - start <= bytesMax) continue;
    yield { batch: message.subarray(start, callStart), calls };
    start = callStart;
    calls = 0;
  }
  yield { batch: message.subarray(start), calls };
}
