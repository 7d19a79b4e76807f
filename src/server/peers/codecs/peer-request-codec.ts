/**
 * A hand-written codec for PeerRequest of peer.proto, which avoids allocating generated objects.
 * Decoded byte fields are views into the frame, so callers must copy any that they retain.
 *
 * Decoding validates each request, so that a faulty peer cannot corrupt storage. A malformed
 * request fails without affecting its batch or the link.
 */

import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Batch, PeerRequest_Operation } from '../../../../generated/quorate/internal/v1/peer.ts';
import { keyBytesMax } from '../../../base/limits.ts';
import { tokenSetBytes } from '../../../model/token-set.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { type BatchRequest, isBatch } from '../../protocol/batch-messages.ts';
import { thresholdsBytes } from '../../protocol/gc-thresholds.ts';
import type { ComparedVersion } from '../../protocol/repair-messages.ts';
import type { ReplicaRequest } from '../../protocol/replica-messages.ts';
import type { RingVote } from '../../protocol/topology-messages.ts';
import { batchRequestOf, writeBatch } from './batch-codec.ts';
import { requestTags } from './field-tags.ts';
import type { LinkRequest } from './frames.ts';
import { readVote, type VoteParts, writeVote } from './paxos-codec.ts';
import {
  check,
  endOf,
  invert,
  noBytes,
  type PeerReader,
  readComparedVersion,
  readId,
  readRecord,
  writeKeyedVersion,
  writeRecord,
} from './peer-record-codec.ts';
import { readRingVote, writeRingParts } from './ring-codec.ts';
import { readSliceRequest, type SliceParts, writeSliceRequest } from './slice-codec.ts';
import { readWatched, type WatchedParts, writeWatched } from './watch-codec.ts';

type ReadableOperation = Exclude<ReplicaRequest['operation'], 'unreadable'>;
const numbers: Readonly<Record<ReplicaRequest['operation'], number>> = {
  'read-value': PeerRequest_Operation.READ_VALUE,
  'read-version': PeerRequest_Operation.READ_VERSION,
  'query-version': PeerRequest_Operation.QUERY_VERSION,
  store: PeerRequest_Operation.STORE,
  replicate: PeerRequest_Operation.SPREAD,
  list: PeerRequest_Operation.LIST,
  'repair-tokens': PeerRequest_Operation.COPY,
  'read-gc-thresholds': PeerRequest_Operation.READ_FLOORS,
  'gc-join': PeerRequest_Operation.JOIN_RECLAIM,
  'gc-open': PeerRequest_Operation.OPEN_RECLAIM,
  'gc-close': PeerRequest_Operation.SEAL_RECLAIM,
  'gc-raise': PeerRequest_Operation.RAISE_RECLAIM,
  compare: PeerRequest_Operation.COMPARE,
  'query-clock': PeerRequest_Operation.QUERY_CLOCK,
  prepare: PeerRequest_Operation.PREPARE,
  accept: PeerRequest_Operation.ACCEPT,
  'list-proposals': PeerRequest_Operation.LIST_PROPOSALS,
  'gc-list': PeerRequest_Operation.LIST_RECLAIM,
  'gc-settle': PeerRequest_Operation.SETTLE_RECLAIM,
  'gc-end': PeerRequest_Operation.END_RECLAIM,
  'gc-leave': PeerRequest_Operation.LEAVE_RECLAIM,
  watch: PeerRequest_Operation.WATCH,
  'read-slice': PeerRequest_Operation.READ_SLICE,
  'promise-ring': PeerRequest_Operation.PROMISE_RING,
  'accept-ring': PeerRequest_Operation.ACCEPT_RING,
  'read-closed-timestamps': PeerRequest_Operation.READ_SEALS,
  'read-bootstrapped': PeerRequest_Operation.READ_ARRIVALS,
  'acquire-advisory-lease': PeerRequest_Operation.TAKE_TURN,
  'release-advisory-lease': PeerRequest_Operation.END_TURN,
  digest: PeerRequest_Operation.DIGEST,
  'handoff-status': PeerRequest_Operation.HAND_OVER,
  'gc-prepare': PeerRequest_Operation.PREPARE_RECLAIM,
  'gc-promise': PeerRequest_Operation.PROMISE_RECLAIM,
  'gc-commit': PeerRequest_Operation.COMMIT_RECLAIM,
  'gc-abort': PeerRequest_Operation.ABORT_RECLAIM,
  'prepare-batch': PeerRequest_Operation.PREPARE_BATCH,
  'accept-batch': PeerRequest_Operation.ACCEPT_BATCH,
  'replicate-batch': PeerRequest_Operation.SPREAD_BATCH,
  unreadable: PeerRequest_Operation.UNSPECIFIED,
};
const { unreadable: _, ...readable } = numbers;
const names = invert<ReadableOperation>(readable);

export function writeRequest(writer: BinaryWriter, { id, timeoutMs, request }: LinkRequest): void {
  writer.fork();
  writer.uint32(requestTags.id).uint32(id);
  writer.uint32(requestTags.operation).uint32(numbers[request.operation]);
  writer.uint32(requestTags.timeoutMs).uint32(timeoutMs);
  if (request.epoch !== undefined) writer.uint32(requestTags.epoch).uint32(request.epoch);
  if ('key' in request) writer.uint32(requestTags.key).bytes(request.key);
  if ('record' in request) writeRecord(writer.uint32(requestTags.record), request.record);
  if ('tokens' in request) writer.uint32(requestTags.tokens).bytes(request.tokens);
  if ('round' in request) writer.uint32(requestTags.round).fixed64(request.round);
  if ('clock' in request) writer.uint32(requestTags.clock).fixed64(request.clock);
  if ('thresholds' in request) writer.uint32(requestTags.thresholds).bytes(request.thresholds);
  writeRangeParts(writer, request);
  writeRingParts(writer, request);
  if ('compared' in request) {
    for (const compared of request.compared) {
      writeKeyedVersion(writer.uint32(requestTags.compared), compared);
    }
  }
  if (isBatch(request)) writeBatch(writer.uint32(requestTags.batch), request);
  else if ('ballot' in request) writeVote(writer.uint32(requestTags.vote), request);
  if ('proposal' in request) writeRecord(writer.uint32(requestTags.record), request.proposal);
  if ('since' in request) writeWatched(writer.uint32(requestTags.watched), request);
  if ('groups' in request) writeSliceRequest(writer.uint32(requestTags.slice), request);
  writer.join();
}

/** Writes the fields specific to `list` and `digest` requests. */
function writeRangeParts(writer: BinaryWriter, request: ReplicaRequest): void {
  if (request.operation !== 'list' && request.operation !== 'digest') return;
  if (request.end !== undefined) writer.uint32(requestTags.endKey).bytes(request.end);
  if (request.operation !== 'digest') return;
  writer.uint32(requestTags.partKeys).uint32(request.partKeys);
  if (request.coversValues) writer.uint32(requestTags.coversValues).bool(true);
  if (request.firstNumber !== undefined)
    writer.uint32(requestTags.firstNumber).uint32(request.firstNumber);
}

/** Reads a request. A malformed one decodes as the `unreadable` operation. */
export function readRequest(reader: PeerReader): LinkRequest {
  const end = endOf(reader);
  const start = reader.pos;
  try {
    const request = readParts(reader, end);
    check(reader.pos === end, 'a request that exceeds its declared length');
    return request;
  } catch (error: unknown) {
    return unreadable(readId(reader, start, end), String(error));
  }
}

/** The substitute for a request that cannot be encoded or decoded. */
export function unreadable(id: number, reason: string): LinkRequest {
  return { id, timeoutMs: 1, request: { operation: 'unreadable', reason } };
}

function readParts(reader: PeerReader, end: number): LinkRequest {
  let id = 0;
  let timeoutMs = 0;
  let operation: ReadableOperation | undefined;
  let key: Uint8Array = noBytes;
  let record: VersionedValue | undefined;
  let epoch: number | undefined;
  let isHeld: boolean | undefined;
  let rare: RareParts | undefined;
  while (reader.pos < end) {
    const tag = reader.uint32();
    switch (tag) {
      case requestTags.id:
        id = reader.uint32();
        break;
      case requestTags.operation:
        operation = names[reader.uint32()];
        break;
      case requestTags.timeoutMs:
        timeoutMs = reader.uint32();
        break;
      case requestTags.key:
        key = reader.bytes();
        break;
      case requestTags.record:
        record = readRecord(reader);
        break;
      case requestTags.epoch:
        epoch = reader.uint32();
        break;
      case requestTags.isHeld:
        isHeld = reader.bool();
        break;
      default:
        rare ??= noRareParts();
        readRarePart(tag, reader, rare);
    }
  }
  return { id, timeoutMs, request: requestOf(operation, epoch, key, record, isHeld, rare) };
}

/** Fields that plain reads and writes do not use, allocated only when one is present. */
interface RareParts {
  tokens: Uint8Array;
  round: bigint;
  clock: bigint;
  thresholds: Uint8Array;
  readonly compared: ComparedVersion[];
  vote: VoteParts | undefined;
  watched: WatchedParts | undefined;
  slice: SliceParts | undefined;
  ringVote: RingVote | undefined;
  batch: Batch | undefined;
  end: Uint8Array | undefined;
  partKeys: number;
  coversValues: boolean;
  firstNumber: number | undefined;
}

function noRareParts(): RareParts {
  return {
    tokens: noBytes,
    round: 0n,
    clock: 0n,
    thresholds: noBytes,
    compared: [],
    vote: undefined,
    watched: undefined,
    slice: undefined,
    ringVote: undefined,
    batch: undefined,
    end: undefined,
    partKeys: 0,
    coversValues: false,
    firstNumber: undefined,
  };
}

function readRarePart(tag: number, reader: PeerReader, rare: RareParts): void {
  if (tag === requestTags.tokens) rare.tokens = reader.bytes();
  else if (tag === requestTags.round) rare.round = BigInt(reader.fixed64());
  else if (tag === requestTags.clock) rare.clock = BigInt(reader.fixed64());
  else if (tag === requestTags.thresholds) rare.thresholds = reader.bytes();
  else if (tag === requestTags.compared) rare.compared.push(readComparedVersion(reader));
  else if (tag === requestTags.vote) rare.vote = readVote(reader);
  else if (tag === requestTags.watched) rare.watched = readWatched(reader);
  else if (tag === requestTags.slice) rare.slice = readSliceRequest(reader);
  else if (tag === requestTags.ringVote) rare.ringVote = readRingVote(reader);
  else if (tag === requestTags.batch) rare.batch = Batch.decode(reader, reader.uint32());
  else if (tag === requestTags.endKey) rare.end = reader.bytes();
  else if (tag === requestTags.partKeys) rare.partKeys = reader.uint32();
  else if (tag === requestTags.coversValues) rare.coversValues = reader.bool();
  else if (tag === requestTags.firstNumber) rare.firstNumber = reader.uint32();
  else reader.skip(tag & 7, tag >>> 3);
}

function requestOf(
  operation: ReadableOperation | undefined,
  epoch: number | undefined,
  key: Uint8Array,
  record: VersionedValue | undefined,
  isHeld: boolean | undefined,
  rare: RareParts | undefined,
): ReplicaRequest {
  check(operation !== undefined, 'an unknown operation');
  switch (operation) {
    case 'query-version':
    case 'read-version':
    case 'read-value':
    case 'store':
    case 'replicate':
      checkKey(key);
      if (operation !== 'store' && operation !== 'replicate') return { operation, epoch, key };
      check(record !== undefined, 'a store without a record');
      return { operation, epoch, key, record, isHeld };
    case 'prepare':
    case 'accept':
      checkKey(key);
      check(rare?.vote !== undefined, 'a vote without a ballot');
      return voteOf(operation, epoch, key, record, rare.vote);
    case 'prepare-batch':
    case 'accept-batch':
    case 'replicate-batch':
      return { epoch, ...batchRequestOf(operation, rare?.batch) };
    default:
      return { epoch, ...rareRequestOf(operation, key, rare ?? noRareParts()) };
  }
}

function voteOf(
  operation: 'prepare' | 'accept',
  epoch: number | undefined,
  key: Uint8Array,
  record: VersionedValue | undefined,
  { isDecisive, ...vote }: VoteParts,
): ReplicaRequest {
  if (operation === 'prepare') return { operation, epoch, key, ...vote };
  check(record?.origin !== undefined, 'a proposal that is not a conditional write');
  return { operation, epoch, key, ballot: vote.ballot, proposal: record, isDecisive };
}

function checkKey(key: Uint8Array): void {
  check(key.length >= 1 && key.length <= keyBytesMax, 'a key of invalid length');
}

function rareRequestOf(
  operation: Exclude<ReadableOperation, CallOperation>,
  key: Uint8Array,
  { tokens, round, clock, thresholds, compared, watched, slice, ringVote, ...rest }: RareParts,
): ReplicaRequest {
  switch (operation) {
    case 'read-gc-thresholds':
    case 'read-closed-timestamps':
    case 'read-bootstrapped':
    case 'handoff-status':
    case 'query-clock':
      return { operation };
    case 'promise-ring':
    case 'accept-ring':
      check(ringVote !== undefined, 'a vote without a ballot');
      check(
        operation === 'promise-ring' || ringVote.ring !== undefined,
        'a ring vote without a ring',
      );
      return { operation, vote: ringVote };
    case 'compare':
      return { operation, compared };
    case 'watch':
      check(watched !== undefined && key.length <= keyBytesMax, 'a watch without a valid range');
      return { operation, key, ...watched };
    case 'gc-promise':
    case 'gc-commit':
    case 'gc-abort':
      return { operation, round, clock };
    case 'gc-prepare':
    case 'gc-settle':
    case 'gc-close':
    case 'gc-raise':
    case 'gc-end':
    case 'gc-leave':
      return { operation, round };
    case 'acquire-advisory-lease':
    case 'release-advisory-lease':
      checkKey(key);
      return { operation, key, round };
    case 'gc-list':
      check(key.length <= keyBytesMax, 'a list cursor that is too long');
      return { operation, round, key };
    case 'gc-open':
      check(thresholds.length === thresholdsBytes, 'thresholds of invalid length');
      return { operation, round, thresholds };
    default:
  }
  check(tokens.length === tokenSetBytes, 'tokens of invalid length');
  if (operation === 'repair-tokens') return { operation, tokens, round };
  if (operation === 'gc-join') return { operation, tokens, round, clock };
  if (operation === 'read-slice') {
    check(slice !== undefined, 'a slice request without a range');
    return { operation, tokens, ...slice };
  }
  // A range can start at the successor of a key, which is one byte longer.
  check(key.length <= keyBytesMax + 1, 'a key of invalid length');
  if (operation === 'list-proposals') return { operation, key, tokens };
  const { end, partKeys, firstNumber, coversValues } = rest;
  check(end === undefined || end.length <= keyBytesMax + 1, 'a range bound that is too long');
  if (operation === 'list') return { operation, key, end, tokens };
  check(partKeys > 0, 'a digest request with zero keys per part');
  const digest = { operation, key, end, tokens, partKeys, round, firstNumber };
  return coversValues ? { ...digest, coversValues } : digest;
}

type CallOperation =
  | 'query-version'
  | 'read-version'
  | 'read-value'
  | 'store'
  | 'replicate'
  | 'prepare'
  | 'accept'
  | BatchRequest['operation'];
