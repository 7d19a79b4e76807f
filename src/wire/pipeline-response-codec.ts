/**
 * The answers of a pipeline, to and from the bytes of PipelineResponse. Values of text and bytes
 * without expiry are read without a generated object in between. A test holds both ways equal.
 */
import { BinaryReader, type BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  GetResponse,
  IncrementResponse,
  PutResponse,
} from '../../generated/quorate/v1/key_value.ts';
import { jsonGrowth, requestBytesMax } from '../base/limits.ts';
import type { QuorateError } from '../base/quorate-error.ts';
import { errorFromStatus, errorToWire } from './error-status.ts';
import { bytes, encodeMessage, varint } from './protobuf.ts';
import type { KeyRequestKind } from './request-codec.ts';
import { type KeyResult, writeResult, writeSum } from './result-codec.ts';
import { type PlainValue, plainFromResponse } from './value-proto.ts';

const answerTag = bytes(1);
const idTag = varint(1);
const tags = {
  get: bytes(2),
  put: bytes(3),
  delete: bytes(4),
  error: bytes(5),
  increment: bytes(6),
} as const;

/** One answer of a node. */
export type PipelineAnswer =
  | { readonly id: number; readonly kind: KeyRequestKind; readonly result: KeyResult }
  | { readonly id: number; readonly kind: 'error'; readonly error: QuorateError };

/** Roughly how many bytes an answer takes in a message. */
export function answerBytes(answer: PipelineAnswer): number {
  if (answer.kind === 'error') return errorBytes;
  const read = 'current' in answer.result ? answer.result.current : answer.result;
  const overhead = read.explanation === undefined ? overheadBytes : explainedBytes;
  const value = 'record' in read ? read.record?.value : undefined;
  if (value === undefined) return overhead;
  return overhead + value.bytes.length * (value.kind === 'json' ? jsonGrowth : 1);
}

const overheadBytes = 64;
const explainedBytes = 1_024;
const errorBytes = 512;

export function encodeResponses(answers: readonly PipelineAnswer[]): Buffer {
  return encodeMessage((writer) => {
    for (const answer of answers) writeAnswer(writer, answer);
  });
}

function writeAnswer(writer: BinaryWriter, answer: PipelineAnswer): void {
  writer.uint32(answerTag).fork();
  writer.uint32(idTag).uint32(answer.id);
  writer.uint32(tags[answer.kind]).fork();
  if (answer.kind === 'error') writer.raw(errorToWire(answer.error).details);
  else if (answer.kind === 'increment' && 'isApplied' in answer.result) {
    writeSum(writer, answer.result);
  } else writeResult(writer, answer.result);
  writer.join().join();
}

type AnswerKind = 'read' | 'written' | 'sum' | 'error';

const kindsByTag: Readonly<Record<number, AnswerKind>> = {
  [tags.get]: 'read',
  [tags.put]: 'written',
  [tags.delete]: 'written',
  [tags.increment]: 'sum',
  [tags.error]: 'error',
};

/** Reads the answers in one message; its properties describe the current one. */
export class PipelineResponseReader {
  /** The id of the call that it answers. */
  id = 0;
  kind: AnswerKind = 'error';
  readonly #reader: BinaryReader;
  readonly #message: Buffer;
  #start = 0;
  #stop = 0;

  constructor(message: Buffer) {
    this.#reader = new BinaryReader(message);
    this.#message = message;
  }

  /** Goes to the next answer. @returns whether there is one. @throws Error if the message is none. */
  next(): boolean {
    const reader = this.#reader;
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag === answerTag) {
        this.#read(reader);
        return true;
      }
      reader.skip(tag & 7, tag >>> 3);
    }
    return false;
  }

  /** For a read: only the value; `undefined` if the key is absent. */
  value(): PlainValue | undefined {
    const reader = this.#reader;
    const next = reader.pos;
    reader.pos = this.#start;
    try {
      while (reader.pos < this.#stop) {
        const tag = reader.uint32();
        if (tag === bytes(2)) {
          const length = reader.uint32();
          // Long text may be oversized JSON, which a later field flags.
          if (length * jsonGrowth > requestBytesMax) return plainFromResponse(this.read());
          const text = this.#message.toString('utf8', reader.pos, reader.pos + length);
          return { kind: 'text', text };
        }
        // A copy: a view would keep the whole message in memory.
        if (tag === bytes(3)) return { kind: 'bytes', bytes: Buffer.from(reader.bytes()) };
        if (tag === bytes(4)) return plainFromResponse(this.read());
        reader.skip(tag & 7, tag >>> 3);
      }
      return undefined;
    } finally {
      reader.pos = next;
    }
  }

  /** For a read: the whole answer. */
  read(): GetResponse {
    return GetResponse.decode(this.#body());
  }

  /** For a write: puts and deletes have the same answer. */
  written(): PutResponse {
    return PutResponse.decode(this.#body());
  }

  /** For an increment. */
  sum(): IncrementResponse {
    return IncrementResponse.decode(this.#body());
  }

  /** For a call that failed. @param isWrite whether it may have changed something. */
  error(isWrite: boolean): QuorateError {
    return errorFromStatus(this.#body(), isWrite);
  }

  #body(): Buffer {
    return this.#message.subarray(this.#start, this.#stop);
  }

  #read(reader: BinaryReader): void {
    const end = reader.uint32() + reader.pos;
    this.id = 0;
    this.kind = 'error';
    this.#stop = this.#start = reader.pos;
    while (reader.pos < end) {
      const tag = reader.uint32();
      if (tag === idTag) this.id = reader.uint32();
      else if (kindsByTag[tag] !== undefined) {
        this.kind = kindsByTag[tag];
        const length = reader.uint32();
        this.#start = reader.pos;
        this.#stop = reader.pos + length;
        reader.pos = this.#stop;
      } else reader.skip(tag & 7, tag >>> 3);
    }
    if (reader.pos !== end || end > reader.len)
      throw new Error('an answer ends outside its message');
  }
}
