import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  ConnectRequest,
  ConnectResponse,
  type PeerReply,
  type PeerReply_Outcome,
  type PeerRequest,
  type Vote,
  type Promise as WirePromise,
  type Record as WireRecord,
} from '../../../../../generated/quorate/internal/v1/peer.ts';
import { asBuffer } from '../../../../../src/base/bytes.ts';
import { storedValueBytesMax } from '../../../../../src/base/limits.ts';
import { RecordPacker } from '../../../../../src/model/packed-records.ts';
import { serializeRecord } from '../../../../../src/model/record-layout.ts';
import { perList } from '../../../../../src/model/traffic.ts';
import type { Version } from '../../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import {
  decodeRequestFrame,
  decodeResponseFrame,
  encodeRequestFrame,
  encodeResponseFrame,
} from '../../../../../src/server/peers/codecs/frame-codec.ts';
import type {
  LinkReply,
  LinkRequest,
  RequestFrame,
  ResponseFrame,
} from '../../../../../src/server/peers/codecs/frames.ts';
import { isBatch } from '../../../../../src/server/protocol/batch-messages.ts';
import type { Intent } from '../../../../../src/server/protocol/intent-messages.ts';
import { isLockRequest } from '../../../../../src/server/protocol/lock-messages.ts';
import type { ComparedVersion } from '../../../../../src/server/protocol/repair-messages.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../../src/server/protocol/replica-messages.ts';
import type { RingVote } from '../../../../../src/server/protocol/topology-messages.ts';
import type {
  ChangePosition,
  WatchPoll,
} from '../../../../../src/server/protocol/watch-messages.ts';
import { formatRing } from '../../../../../src/server/ring/ring-text.ts';
import { fc } from '../../../../support/fast-check.ts';
import { assertOwned } from '../../../../support/runtime/retained-bytes.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';
import {
  arbitraryReplies,
  arbitraryRequestFrame,
  arbitraryRequests,
  arbitraryResponseFrame,
  comparable,
} from '../../../wire/frames.ts';

// Duplicates the numbers in peer.proto on purpose: changing one breaks the protocol.
const kinds = { text: 2, bytes: 3, json: 4 } as const;
const operations = {
  'read-value': 1,
  'read-version': 2,
  'query-version': 3,
  store: 4,
  replicate: 5,
  list: 6,
  'repair-tokens': 7,
  'read-gc-thresholds': 8,
  'gc-join': 9,
  'gc-open': 10,
  'gc-raise': 12,
  compare: 13,
  'query-clock': 14,
  prepare: 15,
  accept: 16,
  'list-proposals': 17,
  'gc-list': 18,
  'gc-settle': 19,
  'gc-end': 20,
  watch: 22,
  'read-slice': 23,
  'promise-ring': 24,
  'accept-ring': 25,
  'read-closed-timestamps': 26,
  'handoff-status': 31,
  'read-bootstrapped': 27,
  'acquire-advisory-lease': 28,
  'release-advisory-lease': 29,
  digest: 30,
  'acquire-lock': 39,
  'cancel-acquire': 40,
  'offer-lock': 41,
  'renew-lock': 42,
  'release-lock': 43,
  'poll-sample': 44,
  'end-sample': 45,
  'open-view': 46,
  'keep-view': 47,
  'close-view': 48,
  'read-view': 49,
  'gc-prepare': 32,
  'gc-promise': 33,
  'gc-commit': 34,
  'gc-abort': 35,
  'prepare-batch': 36,
  'accept-batch': 37,
  'replicate-batch': 38,
  intend: 50,
  withdraw: 51,
  'list-intents': 52,
  'gc-drain': 53,
  unreadable: 0,
} as const;
const refusals = {
  'clock-ahead': 2,
  'not-a-replica': 3,
  'not-sent': 4,
  rebuilding: 5,
  'read-only': 6,
  corrupt: 7,
  'below-gc-threshold': 12,
  'not-now': 13,
  blocked: 33,
  superseded: 17,
  'stale-ring': 19,
  unreadable: 25,
} as const;
const requirements = { absent: 1, present: 2, version: 3, older: 4 } as const;
const knowledge = {
  chosen: 1,
  other: 2,
  accepted: 3,
  never: 4,
  forgotten: 5,
} as const;

function wireRecord(record: VersionedValue): WireRecord {
  const { version, value, origin } = record;
  return {
    ...wireVersion(version),
    kind: value === undefined ? 1 : value.isDropped ? 5 : kinds[value.kind],
    value: Buffer.from(value?.bytes ?? []),
    expireTimeMs: BigInt(value?.expireTimeMs ?? 0),
    madeAt: origin?.madeAt ?? 0n,
    requestId: origin?.requestId ?? '',
    restsOn: origin?.keyAbsentSince,
  };
}

function wireVersion(version: Version | undefined) {
  const { clock = 0n, node = '', number = 0 } = version ?? {};
  return { clock, node, number: BigInt(number) };
}

function wireVote(request: ReplicaRequest): Vote | undefined {
  if (!('ballot' in request) || isBatch(request)) return undefined;
  const { condition, judgedAtMs, isValueWanted, attempt } =
    request.operation === 'prepare' ? request : {};
  return {
    ballot: wireVersion(request.ballot),
    requires: condition === undefined ? 0 : requirements[condition.kind],
    version: condition?.kind === 'version' ? wireVersion(condition.version) : undefined,
    olderThan: condition?.kind === 'older' ? condition.than : 0n,
    judgedAtMs: BigInt(judgedAtMs ?? 0),
    wantsValue: isValueWanted ?? false,
    attempted: attempt && wireVersion(attempt.version),
    requestId: attempt?.requestId ?? '',
    attemptedAt: attempt?.madeAt ?? 0n,
    isDecisive: request.operation === 'accept' && request.isDecisive === true,
  };
}

function wirePromise(reply: ReplicaReply): WirePromise | undefined {
  if (reply.outcome !== 'prepared' && reply.outcome !== 'preempted') return undefined;
  const { proposal, known, soleBallot, hasFullValue, isPromised } =
    reply.outcome === 'prepared' ? reply : {};
  return {
    ballot: reply.outcome === 'preempted' ? wireVersion(reply.promised) : undefined,
    proposal: proposal && wireRecord(proposal.record),
    proposalBallot: proposal && wireVersion(proposal.ballot),
    known: known === undefined ? 0 : knowledge[known],
    soleBallot: soleBallot && wireVersion(soleBallot),
    isPartial: hasFullValue === false,
    isPromised: isPromised ?? false,
  };
}

function wireKeyedVersion({ key, version }: ComparedVersion) {
  return { key: Buffer.from(key), ...wireVersion(version) };
}

function wireSliceRequest(request: ReplicaRequest) {
  if (!('sent' in request)) return undefined;
  const { range, isReverse, limit, bytesMax, isOutline, includesDecisions } = request;
  const [start, end] = [Buffer.from(range.start), Buffer.from(range.end ?? [])];
  const [sent, groups] = [
    Buffer.from(request.sent),
    request.groups.map((each) => Buffer.from(each)),
  ];
  return { start, end, isReverse, limit, bytesMax, sent, isOutline, groups, includesDecisions };
}

function wireSlice(reply: ReplicaReply) {
  if (reply.outcome !== 'slice') return undefined;
  return {
    records: reply.records.bytes,
    digests: reply.digests.map((digest) => Buffer.from(digest)),
    damagedKeys: reply.corrupt.map((key) => Buffer.from(key)),
    lastKey: Buffer.from(reply.last ?? []),
  };
}

function wireBatch(request: ReplicaRequest) {
  if (!isBatch(request)) return undefined;
  const packer = new RecordPacker();
  for (const { key, record } of 'records' in request ? request.records : [])
    packer.add(key, serializeRecord(record));
  return {
    ballot: 'ballot' in request ? wireVersion(request.ballot) : undefined,
    keys: 'keys' in request ? request.keys.map(asBuffer) : [],
    records: packer.copy(),
  };
}

function wireIntent({ key, version, madeAt, decision }: Intent) {
  return {
    key: asBuffer(key),
    version: wireVersion(version),
    madeAt,
    decisionKey: asBuffer(decision.key),
    absentVersion: decision.absentVersion && wireVersion(decision.absentVersion),
  };
}

function wireIntend(request: ReplicaRequest) {
  if (request.operation !== 'intend' && request.operation !== 'withdraw') return undefined;
  const { key, base, isDeleteOnly } = request.operation === 'intend' ? request : {};
  return {
    key: Buffer.from(key ?? []),
    base: base && wireVersion(base),
    intent: request.intent && wireIntent(request.intent),
    isDeleteOnly: isDeleteOnly ?? false,
  };
}

function wireRequest({ id, timeoutMs, request }: LinkRequest) {
  const stored = 'record' in request ? request.record : undefined;
  const accepted = 'proposal' in request ? request.proposal : stored;
  const record = accepted && wireRecord(accepted);
  const vote = wireVote(request);
  const operation = operations[request.operation];
  const intend = wireIntend(request);
  const key = Buffer.from('key' in request && intend === undefined ? request.key : []);
  const tokens = Buffer.from('tokens' in request ? request.tokens : []);
  const round = ('round' in request && request.round) || 0n;
  const clock = 'clock' in request ? request.clock : 0n;
  const floors = Buffer.from('thresholds' in request ? request.thresholds : []);
  const compared = 'compared' in request ? request.compared.map(wireKeyedVersion) : [];
  const watched = 'since' in request ? wireWatched(request) : undefined;
  const { epoch = 0 } = request;
  const slice = wireSliceRequest(request);
  const ringVote = 'vote' in request ? wireRingVote(request.vote) : undefined;
  const rare = { tokens, round, clock, floors, compared, vote, watched, slice, ringVote };
  const isHeld = 'isHeld' in request && request.isHeld === true;
  const isRange = request.operation === 'list' || request.operation === 'digest';
  const endKey = Buffer.from((isRange ? request.end : undefined) ?? []);
  const partKeys = 'partKeys' in request ? request.partKeys : 0;
  const firstNumber = 'firstNumber' in request ? request.firstNumber : undefined;
  const range = { endKey, partKeys, firstNumber, batch: wireBatch(request) };
  const sender = 'sender' in request ? request.sender : undefined;
  const passesIntents = 'passesIntents' in request ? request.passesIntents : undefined;
  const forwarded = { sender, lock: wireLockCall(request), intend, passesIntents };
  return { id, operation, timeoutMs, epoch, key, record, isHeld, ...range, ...rare, ...forwarded };
}

function wireLockCall(request: ReplicaRequest) {
  if (!isLockRequest(request)) return undefined;
  return {
    ttlMs: 'ttlMs' in request ? request.ttlMs : 0,
    firstTtlMs: 'firstTtlMs' in request ? request.firstTtlMs : undefined,
    label: 'label' in request ? request.label : undefined,
    waiterId: 'waiterId' in request ? request.waiterId : undefined,
    holder: 'holder' in request ? request.holder : '',
    token: 'version' in request ? request.version : '',
  };
}

function wireLockResult(reply: ReplicaReply) {
  if (reply.outcome !== 'lock') return undefined;
  return {
    isHeld: reply.isHeld,
    holder: reply.grant?.holder ?? '',
    token: reply.grant?.version ?? '',
    validForMs: reply.grant?.validForMs,
  };
}

function wireSample(reply: ReplicaReply) {
  if (reply.outcome !== 'sample') return undefined;
  const lists = perList((list) => ({
    counts: reply[list].counts.map(({ name, reads, writes, uncountedMax }) => ({
      name: Buffer.from(name),
      reads: BigInt(reads),
      writes: BigInt(writes),
      uncountedMax: BigInt(uncountedMax),
    })),
    unlistedMax: BigInt(reply[list].unlistedMax),
  }));
  const { sampledMs, reads, writes } = reply;
  return { sampledMs, reads: BigInt(reads), writes: BigInt(writes), ...lists };
}

function wireWatched({ end, since, isLongPoll }: WatchPoll) {
  return {
    end: Buffer.from(end ?? []),
    since: since && wirePosition(since),
    isPatient: isLongPoll,
  };
}

function wireRingVote(vote: RingVote | undefined) {
  return vote && { ballot: wireVersion(vote.ballot), ring: vote.ring ? formatRing(vote.ring) : '' };
}

function wirePosition({ runId, number }: ChangePosition) {
  return { memory: runId, number: BigInt(number) };
}

function outcomeOf({ reply }: LinkReply): PeerReply_Outcome {
  if (reply.outcome === 'ok') return 1;
  if (reply.outcome === 'unknown') return 4;
  if (reply.outcome === 'listed') return 8;
  if (reply.outcome === 'thresholds') return 11;
  if (reply.outcome === 'compared') return 14;
  if (reply.outcome === 'copying') return reply.isDone ? 10 : 9;
  if (reply.outcome === 'prepared') return 15;
  if (reply.outcome === 'preempted') return 16;
  if (reply.outcome === 'proposals') return 18;
  if (reply.outcome === 'changes') return 20;
  if (reply.outcome === 'slice') return 21;
  if (reply.outcome === 'ring-promised') return 22;
  if (reply.outcome === 'bootstrapped') return 23;
  if (reply.outcome === 'digested') return 24;
  if (reply.outcome === 'gc-vote') return reply.isCommit ? 26 : 27;
  if (reply.outcome === 'batch') return 28;
  if (reply.outcome === 'lock') return 29;
  if (reply.outcome === 'sample') return 30;
  if (reply.outcome === 'view') return 31;
  if (reply.outcome === 'intents') return 32;
  return refusals[reply.reason];
}

function wireReply(linkReply: LinkReply) {
  const { id, reply } = linkReply;
  const held = 'record' in reply ? reply : undefined;
  const record = held?.record;
  const listed = reply.outcome === 'listed' ? reply : undefined;
  const proposals = reply.outcome === 'proposals' ? reply : undefined;
  const changed = reply.outcome === 'changes' ? reply : undefined;
  const version = wireVersion(record === undefined ? held?.version : undefined);
  return {
    id,
    outcome: outcomeOf(linkReply),
    versionClock: 'ballot' in reply ? reply.ballot : (proposals?.promised ?? version.clock),
    versionNode: version.node,
    versionNumber: version.number,
    record: record && wireRecord(record),
    keys: (listed?.keys ?? changed?.changes ?? []).map(wireKeyedVersion),
    changes: changed && {
      position: wirePosition(changed.position),
      isIncomplete: !changed.isComplete,
      hasMore: changed.hasMore,
    },
    nextKey: Buffer.from(('next' in reply && reply.next) || []),
    promise: wirePromise(reply),
    slice: wireSlice(reply),
    lock: wireLockResult(reply),
    sample: wireSample(reply),
    viewState: reply.outcome === 'view' ? reply.state : undefined,
    proposals: (proposals?.proposals ?? []).map((proposal) => ({
      key: Buffer.from(proposal.key),
      ballot: wireVersion(proposal.ballot),
      record: wireRecord(proposal.record),
    })),
    intents: reply.outcome === 'intents' ? reply.intents.map(wireIntent) : [],
    floors: Buffer.from(('thresholds' in reply && reply.thresholds) || []),
    succeeded: Buffer.from('succeeded' in reply ? reply.succeeded : []),
    ringVote: reply.outcome === 'ring-promised' ? wireRingVote(reply.accepted) : undefined,
    tokens: Buffer.from(reply.outcome === 'bootstrapped' ? reply.tokens : []),
    digests: (reply.outcome === 'digested' ? reply.digests : []).map(({ end, sum, number }) => {
      const isUnsettled = sum === undefined;
      return { endKey: Buffer.from(end ?? []), sum: sum ?? 0n, isUnsettled, number };
    }),
    damagedKeys: listed?.corrupt.map((key) => Buffer.from(key)) ?? [],
    differences:
      reply.outcome === 'compared'
        ? reply.differences.map((difference) => {
            return { index: difference.index, ...wireVersion(difference.version) };
          })
        : [],
  };
}

function clockOf(replies: readonly LinkReply[]): bigint {
  const answered = replies.map(({ reply }) => (reply.outcome === 'ok' ? reply.clockMs : undefined));
  return BigInt(answered.find((ms) => ms !== undefined) ?? 0);
}

function wireRequests(requests: readonly LinkRequest[]): ConnectRequest {
  const value = { requests: requests.map(wireRequest) };
  return { frame: { $case: 'requests', value } };
}

function wireReplies(replies: readonly LinkReply[]): ConnectResponse {
  const value = { clockMs: clockOf(replies), replies: replies.map(wireReply) };
  return { frame: { $case: 'replies', value } };
}

function mayBeginAnywhere(
  request: ReplicaRequest,
): request is ReplicaRequest & { key: Uint8Array } {
  return ['gc-list', 'watch', 'open-view', 'keep-view', 'close-view'].includes(request.operation);
}

function checkLimits(frame: RequestFrame | ResponseFrame): void {
  if (frame.kind !== 'requests') return;
  for (const { request } of frame.requests) {
    assert.ok(request.operation in operations);
    if ('tokens' in request) assert.equal(request.tokens.length, 32);
    else if ('thresholds' in request) assert.equal(request.thresholds.length, 2_048);
    else if (mayBeginAnywhere(request)) assert.ok(request.key.length <= 1_024);
    else if ('compared' in request) {
      for (const { key } of request.compared) assert.ok(key.length >= 1 && key.length <= 1_024);
    } else if ('key' in request) assert.ok(request.key.length >= 1 && request.key.length <= 1_024);
    if ('record' in request) assert.ok(request.record.version.node !== '');
  }
}

function listFrom(keyLength: number) {
  return { operation: 6, tokens: Buffer.alloc(32), key: Buffer.alloc(keyLength) };
}

function comparing(change: { readonly key?: Buffer; readonly node?: string }) {
  return {
    operation: 13,
    compared: [{ key: Buffer.from('k'), clock: 1n, node: 'a', number: 0n, ...change }],
  };
}

/** Encodes a store request with ID 2 and the given invalid request and record fields. */
function sentRequest(change: Readonly<Record<string, unknown>>): PeerRequest {
  const record = {
    clock: 1n,
    node: 'a',
    kind: 2,
    value: Buffer.from('x'),
    expireTimeMs: 0n,
    number: 0n,
    madeAt: 0n,
    requestId: '',
    ...change,
  };
  const request = {
    id: 2,
    operation: 4,
    timeoutMs: 9,
    epoch: 0,
    isHeld: false,
    endKey: Buffer.alloc(0),
    partKeys: 0,
    firstNumber: undefined,
    key: Buffer.from('k'),
    tokens: Buffer.alloc(0),
    round: 0n,
    clock: 0n,
    floors: Buffer.alloc(0),
    compared: [],
    vote: undefined,
    watched: undefined,
    slice: undefined,
    ringVote: undefined,
    batch: undefined,
    lock: undefined,
    intend: undefined,
    record,
    ...change,
  };
  // The test needs enum values outside the generated types.
  return request as PeerRequest;
}

function sound(id: number): PeerRequest {
  return { ...sentRequest({}), id };
}

function done(id: number): PeerReply {
  const version = versionAt(1);
  return wireReply({ id, reply: { outcome: 'ok', version, record: undefined, clockMs: 7 } });
}

describe('the frame codec', () => {
  it('round-trips every frame', async () => {
    await fc.assert(
      fc.property(arbitraryRequestFrame, arbitraryResponseFrame, (request, response) => {
        const back = decodeRequestFrame(encodeRequestFrame(request));
        assert.deepEqual(comparable(back), comparable(request));
        const answer = decodeResponseFrame(encodeResponseFrame(response));
        assert.deepEqual(comparable(answer), comparable(response));
      }),
      { numRuns: 300 },
    );
  });

  it('encodes batches that the generated code decodes identically', async () => {
    await fc.assert(
      fc.property(arbitraryRequests, arbitraryReplies, (requests, replies) => {
        const request = ConnectRequest.decode(encodeRequestFrame({ kind: 'requests', requests }));
        assert.deepEqual(comparable(request), comparable(wireRequests(requests)));
        const response = ConnectResponse.decode(encodeResponseFrame({ kind: 'replies', replies }));
        assert.deepEqual(comparable(response), comparable(wireReplies(replies)));
      }),
      { numRuns: 300 },
    );
  });

  it('decodes batches that the generated code encoded', async () => {
    await fc.assert(
      fc.property(arbitraryRequests, arbitraryReplies, (requests, replies) => {
        const request = ConnectRequest.encode(wireRequests(requests)).finish();
        assert.deepEqual(
          comparable(decodeRequestFrame(asBuffer(request))),
          comparable({ kind: 'requests', requests }),
        );
        const response = ConnectResponse.encode(wireReplies(replies)).finish();
        assert.deepEqual(
          comparable(decodeResponseFrame(asBuffer(response))),
          comparable({ kind: 'replies', replies }),
        );
      }),
      { numRuns: 300 },
    );
  });

  it('encodes the other frames compatibly with the generated code', () => {
    const { frame } = ConnectResponse.decode(
      encodeResponseFrame({
        kind: 'refusal',
        refusal: { reason: 'duplicate-node', message: 'another' },
      }),
    );
    const value = {
      reason: 5,
      message: 'another',
      addressFault: undefined,
      isSuperseded: undefined,
    };
    assert.deepEqual(frame, { $case: 'refusal', value });
    const status = { servesReads: true, takesWrites: false };
    const backlog = { node: 'a', dirtyTokens: 3 };
    const health = {
      failing: [{ kind: 'ttl', code: 'CLOCK_SKEW' }],
      uptimeMs: 4,
      versionLeadMs: 6,
      disk: undefined,
    };
    const pong = ConnectResponse.decode(
      encodeResponseFrame({
        kind: 'pong',
        id: 3,
        clockMs: 1_767_225_600_123.75,
        status,
        mark: 5n,
        heartbeatStats: {
          entries: 7,
          health,
          versionTimeMsMin: 8,
          downPeers: ['c'],
          lastFrame: 11,
          backlogs: [{ ...backlog, count: 2, sinceMs: 9 }],
          activity: [],
          loads: Uint8Array.of(7),
        },
      }),
    );
    assert.deepEqual(pong.frame, {
      $case: 'pong',
      value: {
        id: 3,
        clockMs: 1_767_225_600_123n,
        standing: { ...status, takesOnlyDeletes: undefined },
        mark: 5n,
        news: {
          entries: 7n,
          health: {
            ...health,
            storageProblem: undefined,
            gcOverdueMs: undefined,
            gcProblem: undefined,
            slowCommitMs: undefined,
            eventLoopDelayMs: undefined,
          },
          versionTimeMsMin: 8n,
          downPeers: ['c'],
          lastFrame: 11,
          operatorReport: undefined,
          hints: [{ ...backlog, count: 2n, sinceMs: 9n }],
          activity: [],
          loads: Buffer.of(7),
        },
      },
    });
  });

  it('distinguishes a tombstone from an empty value', () => {
    const empty = { kind: 'text', bytes: new Uint8Array() } as const;
    for (const value of [undefined, empty]) {
      const request = {
        operation: 'store',
        key: Uint8Array.of(1),
        record: { version: versionAt(1), value },
      } as const;
      const requests = [{ id: 1, timeoutMs: 1, request }];
      const back = decodeRequestFrame(encodeRequestFrame({ kind: 'requests', requests }));
      assert.deepEqual(comparable(back), comparable({ kind: 'requests', requests }));
    }
  });

  it('either rejects arbitrary bytes or decodes them to valid requests', async () => {
    const corrupt = fc
      .tuple(arbitraryRequestFrame, arbitraryResponseFrame, fc.nat(), fc.nat({ max: 255 }))
      .map(([request, response, at, byte]) => {
        const frames = [encodeRequestFrame(request), encodeResponseFrame(response)];
        for (const frame of frames) frame[at % Math.max(1, frame.length)] = byte;
        return frames;
      });
    const cut = fc
      .tuple(arbitraryRequestFrame, arbitraryResponseFrame, fc.nat())
      .map(([request, response, length]) => {
        const frames = [encodeRequestFrame(request), encodeResponseFrame(response)];
        return frames.map((frame) => frame.subarray(0, length % (frame.length + 1)));
      });
    const noise = fc.uint8Array({ maxLength: 200 }).map((bytes) => [asBuffer(bytes)]);
    await fc.assert(
      fc.property(fc.oneof(corrupt, cut, noise), (messages) => {
        for (const message of messages) {
          for (const decode of [decodeRequestFrame, decodeResponseFrame]) {
            try {
              checkLimits(decode(message));
            } catch (error: unknown) {
              assert.ok(error instanceof Error && !(error instanceof assert.AssertionError));
            }
          }
        }
      }),
      { numRuns: 2_000 },
    );
  });

  for (const [what, change] of [
    ['an unknown operation', { operation: 77 }],
    ['no operation', { operation: 0 }],
    ['an empty key', { key: Buffer.alloc(0) }],
    ['digests of no keys', { operation: 30, tokens: Buffer.alloc(32) }],
    ['a list of 255 tokens', { operation: 6, tokens: Buffer.alloc(31) }],
    ['a copy of no tokens', { operation: 7 }],
    ['a GC round with no tokens', { operation: 9 }],
    ['thresholds of 255 tokens', { operation: 10, thresholds: Buffer.alloc(2_040) }],
    ['a list from a key of 1,026 bytes', listFrom(1_026)],
    ['a comparison of an empty key', comparing({ key: Buffer.alloc(0) })],
    ['a comparison of a key of 1,025 bytes', comparing({ key: Buffer.alloc(1_025) })],
    ['a comparison with a node name of 64 characters', comparing({ node: 'n'.repeat(64) })],
    ['a key of 1,025 bytes', { key: Buffer.alloc(1_025) }],
    ['a store without a record', { operation: 4, record: undefined }],
    ['a record of an unknown kind', { kind: 9 }],
    ['a record of no kind', { kind: 0 }],
    ['a version without a node', { node: '' }],
    ['a node name of 64 characters', { node: 'n'.repeat(64) }],
    ['a time of expiry over 53 bits', { expireTimeMs: 2n ** 53n }],
    ['a value over the limit', { value: Buffer.alloc(storedValueBytesMax + 1) }],
    ['a number without a request', { number: 1n }],
    ['a number over 53 bits', { number: 2n ** 53n, requestId: 'r' }],
    ['a vote without a ballot', { operation: 15 }],
  ] as const) {
    it(`decodes the rest of a batch that contains ${what}`, () => {
      const request = sentRequest(change);
      const encoded = ConnectRequest.encode({
        frame: { $case: 'requests', value: { requests: [sound(1), request, sound(3)] } },
      }).finish();
      const frame = decodeRequestFrame(asBuffer(encoded));
      assert.ok(frame.kind === 'requests');
      assert.deepEqual(
        frame.requests.map(({ id, request: { operation } }) => [id, operation]),
        [
          [1, 'store'],
          [2, 'unreadable'],
          [3, 'store'],
        ],
      );
      assert.ok(frame.requests.every(({ timeoutMs }) => timeoutMs > 0));
    });
  }

  it('decodes the rest of a batch that contains a truncated request', () => {
    const requests = [sound(1), sentRequest({}), sound(3)];
    const frame = { $case: 'requests', value: { requests } } as const;
    const encoded = asBuffer(ConnectRequest.encode({ frame }).finish());
    // Makes the length of the second key extend into the third request.
    const second = encoded.indexOf(Buffer.of(2, 16, 4, 24), 0);
    encoded[encoded.indexOf('k', second) - 1] = 100;
    const read = decodeRequestFrame(encoded);
    assert.ok(read.kind === 'requests');
    const operations = read.requests.map(({ id, request }) => `${id} ${request.operation}`);
    assert.deepEqual(operations, ['1 store', '2 unreadable', '3 store']);
  });

  it('decodes a malformed reply as an unknown outcome and keeps the other replies', () => {
    const replies = [done(1), { ...done(2), outcome: 11 as const }, done(3)];
    const frame = { $case: 'replies', value: { clockMs: 7n, replies } } as const;
    const read = decodeResponseFrame(asBuffer(ConnectResponse.encode({ frame }).finish()));
    assert.ok(read.kind === 'replies');
    assert.deepEqual(
      read.replies.map(({ id, reply }) => `${id} ${reply.outcome}`),
      ['1 ok', '2 unknown', '3 ok'],
    );
    const unread = read.replies.filter(({ problem }) => problem !== undefined);
    assert.deepEqual(
      unread.map(({ id }) => id),
      [2],
    );
  });

  it('encodes the rest of a batch when one item cannot be encoded', () => {
    const version = { clock: -1n, node: 'a' };
    const key = Uint8Array.of(1);
    const reading = (id: number): LinkRequest => {
      return { id, timeoutMs: 9, request: { operation: 'read-value', key } };
    };
    const storing = { operation: 'store', key, record: { version, value: undefined } } as const;
    const requests = [reading(1), { id: 2, timeoutMs: 9, request: storing }, reading(3)];
    const asked = decodeRequestFrame(encodeRequestFrame({ kind: 'requests', requests }));
    assert.ok(asked.kind === 'requests');
    assert.deepEqual(
      asked.requests.map(({ id, request }) => `${id} ${request.operation}`),
      ['1 read-value', '2 unreadable', '3 read-value'],
    );
    const holding = (id: number, held: Version): LinkReply => {
      return { id, reply: { outcome: 'ok', version: held, record: undefined, clockMs: 7 } };
    };
    const replies = [holding(1, versionAt(1)), holding(2, version), holding(3, versionAt(1))];
    const answered = decodeResponseFrame(encodeResponseFrame({ kind: 'replies', replies }));
    assert.ok(answered.kind === 'replies');
    assert.deepEqual(
      answered.replies.map(({ id, reply }) => `${id} ${reply.outcome}`),
      ['1 ok', '2 unknown', '3 ok'],
    );
  });

  it('rejects unknown frame kinds and trailing bytes', () => {
    for (const decode of [decodeRequestFrame, decodeResponseFrame]) {
      assert.throws(() => decode(Buffer.alloc(0)), { code: 'INVALID_ARGUMENT' });
    }
    const encoded = encodeRequestFrame({ kind: 'requests', requests: [] });
    const trailing = Buffer.concat([encoded, Buffer.of(8, 1)]);
    assert.throws(() => decodeRequestFrame(trailing), { code: 'INVALID_ARGUMENT' });
  });
});

it('a ballot that is released with an advisory lease owns the bytes of its value', () => {
  const chosen = { ballot: versionAt(2), record: textRecord(versionAt(1)) };
  const key = Uint8Array.of(1);
  const request = { operation: 'release-advisory-lease', key, round: 5n, chosen } as const;
  const frame = decodeRequestFrame(
    encodeRequestFrame({ kind: 'requests', requests: [{ id: 1, timeoutMs: 1_000, request }] }),
  );
  const decoded = frame.kind === 'requests' ? frame.requests[0]?.request : undefined;
  assert.ok(decoded?.operation === 'release-advisory-lease');
  assertOwned(decoded.chosen?.record.value?.bytes);
});
