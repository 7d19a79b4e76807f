import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { decisionKeyOf } from '../../../src/model/decision-key.ts';
import { RecordPacker } from '../../../src/model/packed-records.ts';
import { serializeRecord } from '../../../src/model/record-layout.ts';
import { Ring } from '../../../src/model/ring.ts';
import { clockMax, formatVersion } from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import type {
  Hello,
  LinkReply,
  LinkRequest,
  RequestFrame,
  ResponseFrame,
} from '../../../src/server/peers/codecs/frames.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../src/server/protocol/replica-messages.ts';
import { ringOf } from '../../support/cluster/node-context.ts';
import { fc } from '../../support/fast-check.ts';
import { arbitraryKey, arbitraryRecord, arbitraryVersion } from '../model/samples.ts';

/** Random generators for every kind of peer frame. */

const heldLease = { holder: 'h', version: formatVersion({ clock: 5n, node: 'a', number: 1 }) };

const uint32 = fc.nat({ max: 0xffff_ffff });
const clockMs = fc.nat({ max: 2 ** 45 });

const marks = fc.array(fc.bigInt({ min: 0n, max: clockMax }), { maxLength: 64 });

const arbitraryHello: fc.Arbitrary<Hello> = fc
  .tuple(uint32, fc.string(), fc.string(), fc.bigInt({ min: 0n, max: clockMax }), clockMs, marks)
  .map(([protocolVersion, clusterName, node, incarnation, ms, marked]) => ({
    protocolVersion,
    clusterName,
    clusterId: clusterName,
    node,
    incarnation,
    ringOrigin: clusterName,
    epoch: 1 + (ms % 7),
    clockMs: ms,
    data: {
      id: node,
      isRebuilding: ms % 2 === 0,
      replaced: [clusterName, node],
      marks: marked,
      ...(ms % 4 < 2 && { frames: { last: ms, opened: ms % 3 } }),
    },
    status: { servesReads: ms % 3 === 0, takesWrites: ms % 5 === 0 },
    versionBaseline: incarnation,
    hasUsers: ms % 2 === 0,
    release: { version: node, capabilities: [clusterName, node] },
    ...(ms % 3 === 0 && { isRestored: true as const }),
  }));

const tryKnowledge = [undefined, 'chosen', 'other', 'accepted', 'never', 'forgotten'] as const;
const tokens = fc.uint8Array({ minLength: 32, maxLength: 32 });
const thresholds = fc.uint8Array({ minLength: 2_048, maxLength: 2_048 });
const anyClock = fc.bigInt({ min: 0n, max: clockMax });

const maybeKey = fc.option(arbitraryKey, { nil: undefined });
const maybeVersion = fc.option(arbitraryVersion, { nil: undefined });

const maybeTrue = fc.constantFrom(true, undefined);

const arbitraryPosition = fc.record({ runId: anyClock, number: fc.nat() });

const arbitraryTokenRequest: fc.Arbitrary<ReplicaRequest> = fc.oneof(
  fc.record({
    operation: fc.constant('list' as const),
    key: fc.uint8Array({ maxLength: 9 }),
    end: maybeKey,
    tokens,
  }),
  fc.record({
    operation: fc.constant('digest' as const),
    key: fc.uint8Array({ maxLength: 9 }),
    end: maybeKey,
    tokens,
    partKeys: fc.integer({ min: 1, max: 9_999 }),
    round: anyClock,
    firstNumber: fc.option(fc.integer({ min: 0, max: 0xffff_ffff }), { nil: undefined }),
  }),
  fc.record({
    operation: fc.constant('read-slice' as const),
    range: fc.record({
      start: fc.uint8Array({ maxLength: 9 }),
      end: fc.option(arbitraryKey, { nil: undefined }),
    }),
    tokens,
    isReverse: fc.boolean(),
    limit: uint32,
    bytesMax: uint32,
    sent: tokens,
    isOutline: fc.boolean(),
    groups: fc.array(tokens, { maxLength: 2 }),
    passesIntents: maybeTrue,
    includesDecisions: maybeTrue,
  }),
  fc.record({ operation: fc.constant('repair-tokens' as const), tokens, round: anyClock }),
  fc.record({
    operation: fc.constant('gc-join' as const),
    tokens,
    round: anyClock,
    clock: anyClock,
  }),
  fc.record({
    operation: fc.constantFrom('gc-promise' as const, 'gc-commit' as const, 'gc-abort' as const),
    round: anyClock,
    clock: anyClock,
  }),
  fc.record({ operation: fc.constant('gc-open' as const), round: anyClock, thresholds }),
  fc.record({
    operation: fc.constantFrom(
      'gc-settle' as const,
      'gc-drain' as const,
      'gc-prepare' as const,
      'gc-raise' as const,
      'gc-end' as const,
    ),
    round: anyClock,
  }),
  fc.record({
    operation: fc.constant('gc-list' as const),
    round: anyClock,
    key: fc.uint8Array({ maxLength: 9 }),
  }),
  fc.constantFrom<ReplicaRequest>(
    { operation: 'read-gc-thresholds' },
    { operation: 'read-closed-timestamps' },
    { operation: 'handoff-status' },
    { operation: 'read-bootstrapped' },
    { operation: 'acquire-advisory-lease', key: encodeText('k'), round: 5n },
    { operation: 'release-advisory-lease', key: encodeText('k'), round: 5n },
    { operation: 'acquire-advisory-lease', key: encodeText('k'), round: 5n, sender: 'a' },
    {
      operation: 'acquire-lock',
      key: encodeText('lock:k'),
      round: 5n,
      sender: 'a',
      ttlMs: 9_000,
      firstTtlMs: 2_000,
      label: '',
      waiterId: undefined,
    },
    { operation: 'cancel-acquire', round: 5n },
    { operation: 'poll-sample', round: 5n },
    { operation: 'end-sample', round: 5n },
    { operation: 'open-view', round: 5n, key: new Uint8Array() },
    { operation: 'keep-view', round: 5n, key: encodeText('k') },
    { operation: 'close-view', round: 5n, key: new Uint8Array() },
    {
      ...{ operation: 'read-view', round: 5n, range: { start: encodeText('k'), end: undefined } },
      ...{ tokens: new Uint8Array(32), sent: new Uint8Array(32), groups: [] },
      ...{ isReverse: false, isOutline: false, limit: 1, bytesMax: 1 },
    },
    { operation: 'offer-lock', round: 5n, holder: 'h' },
    { operation: 'renew-lock', key: encodeText('lock:k'), ...heldLease, ttlMs: 2_000 },
    { operation: 'release-lock', key: encodeText('lock:k'), ...heldLease, ttlMs: 2_000 },
    { operation: 'query-clock' },
  ),
  fc.record({
    operation: fc.constant('compare' as const),
    compared: fc.array(fc.record({ key: arbitraryKey, version: maybeVersion }), { maxLength: 4 }),
  }),
  fc.record({
    operation: fc.constant('watch' as const),
    key: fc.uint8Array({ maxLength: 9 }),
    end: fc.option(arbitraryKey, { nil: undefined }),
    since: fc.option(arbitraryPosition, { nil: undefined }),
    isLongPoll: fc.boolean(),
  }),
);

const arbitraryKeyRequest: fc.Arbitrary<ReplicaRequest> = fc
  .tuple(
    fc.constantFrom('read-value', 'read-version', 'query-version', 'store', 'replicate'),
    arbitraryKey,
    arbitraryRecord,
    maybeTrue,
  )
  .map(([operation, key, record, passesIntents]) =>
    operation === 'store' || operation === 'replicate'
      ? { operation, key, record }
      : { operation, key, passesIntents },
  );

const arbitraryConditional = arbitraryRecord.filter(({ origin }) => origin !== undefined);
const arbitraryBallot = arbitraryVersion.map(({ clock, node }) => ({ clock, node }));
const arbitraryProposal = fc.record({ ballot: arbitraryBallot, record: arbitraryConditional });

const arbitraryVote: fc.Arbitrary<ReplicaRequest> = fc.oneof(
  fc.record({
    operation: fc.constant('prepare' as const),
    key: arbitraryKey,
    ballot: arbitraryBallot,
    condition: fc.option(
      fc.oneof(
        fc.constantFrom({ kind: 'absent' as const }, { kind: 'present' as const }),
        fc.record({ kind: fc.constant('version' as const), version: arbitraryVersion }),
        fc.record({ kind: fc.constant('older' as const), than: anyClock }),
      ),
      { nil: undefined },
    ),
    judgedAtMs: fc.option(fc.integer({ min: 1, max: 2 ** 45 }), { nil: undefined }),
    isValueWanted: fc.boolean(),
    attempt: fc.option(
      arbitraryConditional.map(({ version, origin }) => ({
        version,
        requestId: origin?.requestId ?? '',
        madeAt: origin?.madeAt ?? 0n,
      })),
      { nil: undefined },
    ),
  }),
  fc.record({
    operation: fc.constant('accept' as const),
    key: arbitraryKey,
    ballot: arbitraryBallot,
    proposal: arbitraryConditional,
    isDecisive: maybeTrue,
  }),
  fc.record({
    operation: fc.constantFrom('list-proposals' as const, 'list-intents' as const),
    key: fc.uint8Array({ maxLength: 9 }),
    tokens,
  }),
);

const arbitraryIntent = fc.record({
  key: arbitraryKey,
  version: arbitraryVersion,
  madeAt: anyClock,
  decision: fc.record({
    key: fc
      .tuple(fc.nat({ max: 255 }), fc.uint8Array({ minLength: 16, maxLength: 16 }))
      .map(([token, id]) => decisionKeyOf(token, id)),
    absentVersion: maybeVersion,
  }),
});

const arbitraryIntentRequest: fc.Arbitrary<ReplicaRequest> = fc.oneof(
  fc
    .record({
      operation: fc.constant('intend' as const),
      key: arbitraryKey,
      base: maybeVersion,
      intent: fc.option(arbitraryIntent, { nil: undefined }),
      isDeleteOnly: fc.boolean(),
    })
    .map((request) => ({ ...request, key: request.intent?.key ?? request.key })),
  fc.record({ operation: fc.constant('withdraw' as const), intent: arbitraryIntent }),
);

const batchOf = (record: fc.Arbitrary<VersionedValue>) =>
  fc.array(fc.record({ key: arbitraryKey, record }), { maxLength: 3 });

const arbitraryBatch: fc.Arbitrary<ReplicaRequest> = fc.oneof(
  fc.record({
    operation: fc.constant('prepare-batch' as const),
    ballot: arbitraryBallot,
    keys: fc.array(arbitraryKey, { maxLength: 3 }),
  }),
  fc.record({
    operation: fc.constant('accept-batch' as const),
    ballot: arbitraryBallot,
    records: batchOf(arbitraryConditional),
  }),
  fc.record({
    operation: fc.constant('replicate-batch' as const),
    records: batchOf(arbitraryRecord),
  }),
);

const someRing = ringOf('a', 'b', 'c', 'd');
const arbitraryRingVote = arbitraryBallot.map((ballot) => ({ ballot, ring: someRing }));

const arbitraryRingRequest: fc.Arbitrary<ReplicaRequest> = fc.oneof(
  arbitraryRingVote.map((vote) => ({ operation: 'accept-ring', vote }) as const),
  arbitraryBallot.map(
    (ballot) => ({ operation: 'promise-ring', vote: { ballot, ring: undefined } }) as const,
  ),
);

const arbitraryRequest = fc.oneof(
  arbitraryRingRequest,
  arbitraryKeyRequest,
  arbitraryTokenRequest,
  arbitraryVote,
  arbitraryBatch,
  arbitraryIntentRequest,
);

const arbitraryEpoch = fc.option(fc.integer({ min: 1, max: 1e6 }), { nil: undefined });

export const arbitraryRequests: fc.Arbitrary<readonly LinkRequest[]> = fc.array(
  fc
    .tuple(uint32, uint32, arbitraryRequest, arbitraryEpoch)
    .map(([id, timeoutMs, request, epoch]) => ({ id, timeoutMs, request: { ...request, epoch } })),
  { maxLength: 8 },
);

/** Replies of a replica whose clock shows `ms`. */
function arbitraryReply(ms: number): fc.Arbitrary<ReplicaReply> {
  const answer = { outcome: 'ok', clockMs: ms } as const;
  return fc.oneof(
    fc.record({
      outcome: fc.constant('listed' as const),
      keys: fc.array(fc.record({ key: arbitraryKey, version: arbitraryVersion }), { maxLength: 4 }),
      corrupt: fc.array(arbitraryKey, { maxLength: 2 }),
      next: fc.option(arbitraryKey, { nil: undefined }),
    }),
    fc.record({
      outcome: fc.constant('slice' as const),
      records: fc
        .array(fc.tuple(arbitraryKey, arbitraryRecord), { maxLength: 3 })
        .map((records) => {
          const packer = new RecordPacker();
          for (const [key, record] of records) packer.add(key, serializeRecord(record));
          return packer.packed();
        }),
      digests: fc.array(fc.uint8Array({ minLength: 16, maxLength: 16 }), { maxLength: 2 }),
      corrupt: fc.array(arbitraryKey, { maxLength: 2 }),
      last: fc.option(arbitraryKey, { nil: undefined }),
    }),
    fc.record({
      outcome: fc.constant('gc-vote' as const),
      ballot: anyClock,
      isCommit: fc.boolean(),
    }),
    fc.record({ outcome: fc.constant('thresholds' as const), thresholds }),
    fc.record(
      { outcome: fc.constant('batch' as const), succeeded: fc.uint8Array({ max: 1 }), thresholds },
      { requiredKeys: ['outcome', 'succeeded'] },
    ),
    fc.record({ outcome: fc.constant('bootstrapped' as const), tokens }),
    fc.record({
      outcome: fc.constant('intents' as const),
      intents: fc.array(arbitraryIntent, { maxLength: 3 }),
      next: maybeKey,
    }),
    thresholds.map((bytes) => ({ outcome: 'view', state: 'open', thresholds: bytes }) as const),
    fc.record({
      outcome: fc.constant('digested' as const),
      digests: fc.array(
        fc.record({
          end: maybeKey,
          sum: fc.option(anyClock, { nil: undefined }),
          number: fc.integer({ min: 0, max: 0xffff_ffff }),
        }),
      ),
    }),
    fc.record({
      outcome: fc.constant('ring-promised' as const),
      accepted: fc.option(arbitraryRingVote, { nil: undefined }),
    }),
    fc
      .tuple(
        fc.oneof(
          arbitraryRecord.map((record) => ({ version: record.version, record })),
          maybeVersion.map((version) => ({ version, record: undefined })),
        ),
        fc.record({
          outcome: fc.constant('prepared' as const),
          isPromised: fc.boolean(),
          hasFullValue: fc.boolean(),
          proposal: fc.option(arbitraryProposal, { nil: undefined }),
          known: fc.constantFrom(...tryKnowledge),
          soleBallot: fc.option(arbitraryBallot, { nil: undefined }),
        }),
      )
      .map(([held, promise]) => ({ ...held, ...promise })),
    fc.record({ outcome: fc.constant('preempted' as const), promised: arbitraryBallot }),
    fc.record({
      outcome: fc.constant('proposals' as const),
      promised: anyClock,
      proposals: fc.array(
        fc.tuple(arbitraryKey, arbitraryProposal).map(([key, proposal]) => ({ key, ...proposal })),
        { maxLength: 3 },
      ),
      next: fc.option(arbitraryKey, { nil: undefined }),
    }),
    fc.record({
      outcome: fc.constant('changes' as const),
      changes: fc.array(fc.record({ key: arbitraryKey, version: arbitraryVersion }), {
        maxLength: 4,
      }),
      position: arbitraryPosition,
      isComplete: fc.boolean(),
      hasMore: fc.boolean(),
    }),
    arbitraryRecord.map((record) => ({ ...answer, version: record.version, record })),
    fc.record({
      outcome: fc.constant('compared' as const),
      differences: fc.array(fc.record({ index: uint32, version: maybeVersion }), { maxLength: 4 }),
    }),
    maybeVersion.map((version) => ({ ...answer, version, record: undefined })),
    fc.constantFrom<ReplicaReply>(
      { outcome: 'refused', reason: 'clock-ahead' },
      { outcome: 'refused', reason: 'not-a-replica' },
      { outcome: 'refused', reason: 'rebuilding' },
      { outcome: 'refused', reason: 'read-only' },
      { outcome: 'refused', reason: 'corrupt' },
      { outcome: 'refused', reason: 'below-gc-threshold' },
      { outcome: 'refused', reason: 'not-now' },
      { outcome: 'refused', reason: 'blocked' },
      { outcome: 'refused', reason: 'superseded' },
      { outcome: 'refused', reason: 'stale-ring' },
      { outcome: 'refused', reason: 'unreadable' },
      { outcome: 'view', state: 'open' },
      { outcome: 'view', state: 'too-large' },
      { outcome: 'lock', isHeld: false },
      { outcome: 'lock', isHeld: true },
      { outcome: 'lock', isHeld: false, grant: { ...heldLease, validForMs: undefined } },
      { outcome: 'lock', isHeld: false, grant: { ...heldLease, validForMs: 1_300.5 } },
      {
        outcome: 'sample',
        sampledMs: 1_000,
        reads: 2 ** 40,
        writes: 7,
        keys: {
          counts: [{ name: Uint8Array.of(0xff), reads: 5, writes: 4, uncountedMax: 2 }],
          unlistedMax: 3,
        },
        prefixes: { counts: [], unlistedMax: 0 },
        callers: { counts: [], unlistedMax: 1 },
      },
      { outcome: 'copying', isDone: false },
      { outcome: 'copying', isDone: true },
      { outcome: 'unknown', reason: 'failed' },
    ),
  );
}

export const arbitraryReplies: fc.Arbitrary<readonly LinkReply[]> = clockMs.chain((ms) =>
  fc.array(
    fc.tuple(uint32, arbitraryReply(ms)).map(([id, reply]) => ({ id, reply })),
    { maxLength: 8 },
  ),
);

const arbitraryRingFrame = fc
  .constantFrom(ringOf('a'), someRing, new Ring({ ...someRing, hasTransactions: true }))
  .map((ring) => ({ kind: 'ring', ring }) as const);

export const arbitraryRequestFrame: fc.Arbitrary<RequestFrame> = fc.oneof(
  fc
    .tuple(arbitraryHello, anyClock)
    .map(([hello, stream]) => ({ kind: 'hello', hello, stream }) as const),
  anyClock.map((stream) => ({ kind: 'confirm', stream }) as const),
  uint32.map((id) => ({ kind: 'ping', id }) as const),
  arbitraryRequests.map((requests) => ({ kind: 'requests', requests }) as const),
  arbitraryRingFrame,
);

export const arbitraryResponseFrame: fc.Arbitrary<ResponseFrame> = fc.oneof(
  fc
    .tuple(arbitraryHello, fc.array(fc.string()))
    .map(([hello, replaced]) => ({ kind: 'welcome', hello, replaced }) as const),
  fc
    .tuple(anyClock, fc.boolean())
    .map(([stream, isOwn]) => ({ kind: 'confirmed', stream, isOwn }) as const),
  fc.tuple(uint32, clockMs, fc.boolean()).map(([id, ms, is]) => {
    const status = { servesReads: is, takesWrites: !is };
    const activity = is ? [{ second: id, failed: 1, reads: [3, id], writes: [] }] : [];
    const heartbeatStats = {
      entries: id,
      versionTimeMsMin: ms,
      downPeers: is ? ['b'] : [],
      backlogs: is ? [{ node: 'a', count: id, dirtyTokens: 9, sinceMs: ms }] : [],
      activity,
      loads: Uint8Array.from(is ? [1, 2, id % 256] : []),
    };
    return { kind: 'pong', id, clockMs: ms, status, mark: BigInt(id), heartbeatStats } as const;
  }),
  arbitraryReplies.map((replies) => ({ kind: 'replies', replies }) as const),
  arbitraryRingFrame,
  fc
    .tuple(
      fc.constantFrom(
        'protocol-version',
        'cluster-name',
        'unknown-node',
        'ring',
        'duplicate-node',
        'data',
        'cluster-id',
        'unconfirmed',
        'protocol',
      ),
      fc.string(),
      fc.constantFrom({}, { addressFault: 'no-callback' }, { addressFault: 'wrong-node' }),
    )
    .map(
      ([reason, message, fault]) =>
        ({ kind: 'refusal', refusal: { reason, message, ...fault } }) as const,
    ),
);

/** Converts bytes to text, so that Buffer and Uint8Array compare by content. */
export function comparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${formatHex(value)}`;
  if (Array.isArray(value)) return value.map(comparable);
  if (typeof value !== 'object' || value === null) return value;
  const parts = Object.entries(value).filter(([, part]) => part !== undefined);
  return Object.fromEntries(parts.map(([name, part]) => [name, comparable(part)]));
}
