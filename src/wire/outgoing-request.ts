/**
 * Requests for one key as a client makes them: checked, since one in a message with others must not fail,
 * and written straight into the bytes of GetRequest, PutRequest, DeleteRequest and IncrementRequest.
 */
import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Duration } from '../../generated/google/protobuf/duration.ts';
import type { ConsistencyLevel } from '../model/consistency-level.ts';
import type { KeyRequest } from '../model/request.ts';
import { outgoingKey, type PlainKey, type WireKeySpelling } from './key-proto.ts';
import { levelToWire } from './level-proto.ts';
import { bytes, encodeMessage, varint } from './protobuf.ts';
import { wholeTtl } from './ttl-proto.ts';
import type { OutgoingValue } from './value-proto.ts';
import { durationToWire } from './version-proto.ts';

export interface OutgoingRequest {
  readonly kind: KeyRequest['kind'];
  readonly key: PlainKey;
  /** Of a put. */
  readonly value: OutgoingValue | undefined;
  readonly ttlMs: number | undefined;
  readonly level: ConsistencyLevel;
  readonly isExplained: boolean;
  /** Of a write that depends on what is there. */
  readonly conditional: OutgoingConditional | undefined;
}

/** What only writes have that depend on what is there. */
export interface OutgoingConditional {
  /** The version that must be there. Without it, a put needs an absent key, and a delete a value. */
  readonly version?: string | undefined;
  /** What an increment adds. */
  readonly by?: bigint | undefined;
  /** Names the request when it is sent again. */
  readonly requestId?: string | undefined;
  /** What the error of an earlier try said of how far it had come. */
  readonly attempt?: string | undefined;
}

/** What a caller can choose for one request. */
export interface RequestOptions {
  /** How many replicas must answer; QUORUM unless the client or the view says otherwise. */
  readonly consistency?: ConsistencyLevel | undefined;
  /** Ask which replicas said what; costs a little. */
  readonly explain?: boolean | undefined;
  /** For how long the value is there: over 0, 3,650 days at most; it never expires without. */
  readonly ttlMs?: number | undefined;
}

/**
 * Checks a request.
 *
 * @throws QuorateError INVALID_KEY, INVALID_TTL
 */
export function outgoingRequest(
  kind: KeyRequest['kind'],
  key: WireKeySpelling,
  value: OutgoingValue | undefined,
  levelDefault: ConsistencyLevel,
  { consistency = levelDefault, explain, ttlMs }: RequestOptions,
  conditional?: OutgoingConditional,
): OutgoingRequest {
  return {
    kind,
    key: outgoingKey(key),
    value,
    ttlMs: ttlMs === undefined ? undefined : wholeTtl(ttlMs),
    level: consistency,
    isExplained: explain === true,
    conditional,
  };
}

/** The bytes of a request that goes alone. */
export function encodeRequest(request: OutgoingRequest): Buffer {
  return encodeMessage((writer) => writeRequest(writer, request));
}

/**
 * The numbers of the fields that are not the same in all kinds, 0 where a kind has none. `state` is
 * `if_absent` or `if_present`.
 */
const fields = {
  get: { level: 4, explain: 5, ttl: 0, state: 0, version: 0, requestId: 0, attempt: 0 },
  put: { level: 7, explain: 10, ttl: 8, state: 11, version: 12, requestId: 9, attempt: 13 },
  delete: { level: 4, explain: 6, ttl: 0, state: 7, version: 8, requestId: 5, attempt: 9 },
  increment: { level: 5, explain: 9, ttl: 6, state: 0, version: 0, requestId: 7, attempt: 8 },
} as const;

/** Writes the message of a request. */
export function writeRequest(writer: BinaryWriter, request: OutgoingRequest): void {
  const { kind, key, value, level, ttlMs } = request;
  const numbers = fields[kind];
  if (typeof key === 'string') writer.uint32(bytes(2)).string(key);
  else writer.uint32(bytes(3)).bytes(key);
  if (value !== undefined) {
    if ('text' in value) writer.uint32(bytes(4)).string(value.text);
    else writer.uint32(bytes(value.field)).bytes(value.encoded);
  }
  writer.uint32(varint(numbers.level)).uint32(levelToWire(level));
  if (ttlMs !== undefined) {
    Duration.encode(durationToWire(ttlMs), writer.uint32(bytes(numbers.ttl)).fork()).join();
  }
  if (request.isExplained) writer.uint32(varint(numbers.explain)).bool(true);
  if (request.conditional !== undefined) writeConditional(writer, kind, request.conditional);
}

function writeConditional(
  writer: BinaryWriter,
  kind: KeyRequest['kind'],
  { version, by, requestId, attempt }: OutgoingConditional,
): void {
  const numbers = fields[kind];
  if (by !== undefined) writer.uint32(varint(4)).sint64(by);
  else if (version === undefined) writer.uint32(varint(numbers.state)).bool(true);
  else writer.uint32(bytes(numbers.version)).string(version);
  if (requestId !== undefined) writer.uint32(bytes(numbers.requestId)).string(requestId);
  if (attempt !== undefined) writer.uint32(bytes(numbers.attempt)).string(attempt);
}
