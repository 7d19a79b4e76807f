import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import type { Condition } from '../../../../src/model/condition.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { clockAtMs, type Version, versionAfter } from '../../../../src/model/version.ts';
import { HybridClock } from '../../../../src/server/protocol/hybrid-clock.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { RecentChanges } from '../../../../src/server/replica/recent-changes.ts';
import { Replica } from '../../../../src/server/replica/replica.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { OutcomeCache } from '../../../../src/server/storage/records/outcome-cache.ts';
import { PromisedBallots } from '../../../../src/server/storage/records/promised-ballots.ts';
import { GcThresholdStore } from '../../../../src/server/storage/state/gc-threshold-store.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { StorageError } from '../../../../src/server/storage/tables/storage-error.ts';
import { neverFailing } from '../../../support/cluster/never-failing.ts';
import { contextOf, noBootstrap, ringOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { numberKey, textRecord } from '../../model/samples.ts';

const key = numberKey(7);

describe('KeyAcceptor', () => {
  let time: SimulatedTime;
  let replica: Replica;
  let storage: DurableStorage;
  let tables: MemoryTables;
  let startMs: number;

  beforeEach(async () => {
    time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    startMs = clock.realtimeMs();
    tables = new MemoryTables({ clock });
    storage = new DurableStorage(tables);
    replica = new Replica({
      failures: neverFailing,
      dirty: { mark: () => assert.fail('no write is dropped') },
      handleLock: () => assert.fail('no test sends a lock call'),
      handleSample: () => assert.fail('no test samples traffic'),
      leases: { isRunning: () => undefined, note: () => {}, noteAccepted: () => {} },
      bootstrap: noBootstrap,
      ...contextOf(clock, ringOf('replica0', 'replica1', 'replica2', 'replica3')),
      hybridClock: new HybridClock(),
      storage,
      changes: new RecentChanges({ clock, storage, incarnation: 1n }),
      copies: { want: () => assert.fail('nothing is copied'), fetch: async () => {} },
      gcThresholds: new GcThresholdStore(tables),
      gcRounds: {
        handle: () => Promise.resolve({ outcome: 'refused', reason: 'not-now' }),
        isClosing: () => false,
        trackedBelow: () => 0n,
        trackWrite: () => {},
        untilReopened: () => undefined,
        raiseTo: () => Promise.resolve(false),
      },
      promises: new PromisedBallots(tables, clock, 0n),
      outcomes: new OutcomeCache(0n),
      knowsThresholds: () => true,
      sharedDigests: { handle: () => assert.fail('nothing is compared') },
      hasHandedOver: () => false,
    });
    await time.settle(storage.applyBatch([{ key, record: textRecord(at(1)) }]));
  });

  const at = (ms: number): Version => ({ clock: clockAtMs(startMs + ms), node: 'a' });
  const ask = (request: ReplicaRequest): Promise<ReplicaReply> =>
    time.settle(
      new Promise((resolve) => replica.handle([request], (_index, reply) => resolve(reply))),
    );
  const prepare = (ballot: Version, condition?: Condition) =>
    ask({
      operation: 'prepare',
      key,
      ballot,
      condition,
      judgedAtMs: startMs,
      attempt: undefined,
      isValueWanted: false,
    });
  const accept = (ballot: Version, version: Version, requestId = 'r') =>
    ask({
      operation: 'accept',
      key,
      ballot,
      proposal: {
        ...textRecord(version),
        origin: { madeAt: ballot.clock, requestId, keyAbsentSince: undefined },
      },
    });

  it('returns its record without a promise if the condition fails', async () => {
    const reply = await prepare(at(20), { kind: 'absent' });
    assert.ok(reply.outcome === 'prepared');
    assert.deepEqual([reply.isPromised, reply.version], [false, at(1)]);
    const lower = await prepare(at(10));
    assert.ok(lower.outcome === 'prepared' && lower.isPromised);
  });

  it('fails a batch, with no unhandled rejection, if its promises cannot be flushed', async () => {
    tables.write = () => Promise.reject(new StorageError('FAILED'));
    const keys = [1, 2, 3].map((number) => Uint8Array.of(7, number));
    // The second ballot is beyond the ceiling that the first one starts to write.
    const requests = [at(-5_000), at(0)].map(
      (ballot) => ({ operation: 'prepare-batch', ballot, keys }) as const,
    );
    const outcomes: string[] = [];
    replica.handle(requests, (_index, reply) => outcomes.push(reply.outcome));
    await time.advance(10);
    assert.deepEqual(outcomes, ['unknown', 'unknown']);
  });

  it('votes on but refuses to read a key that may be stale after a restart', async () => {
    storage.proposals.isDoubted = () => true;
    storage.proposals.doubtedKeys = () => [key];
    const range = { start: new Uint8Array(), end: undefined };
    const readSlice = (...tokens: number[]) => {
      const asked = TokenSet.of(tokens).toBytes();
      const slice = { range, isReverse: false, limit: 9, bytesMax: 999, isOutline: true } as const;
      return ask({ operation: 'read-slice', ...slice, tokens: asked, sent: asked, groups: [] });
    };
    const replies = [
      await ask({ operation: 'read-value', key, epoch: 1 }),
      await ask({ operation: 'read-version', key, epoch: 1 }),
      await ask({ operation: 'query-version', key, epoch: 1 }),
      await readSlice(7, 8),
      await prepare(at(20), { kind: 'absent' }),
    ];
    for (const reply of replies) {
      assert.deepEqual(reply, { outcome: 'refused', reason: 'not-now' });
    }
    const reply = await prepare(at(20));
    assert.ok(reply.outcome === 'prepared' && reply.isPromised);
    const others = await readSlice(8);
    assert.equal(others.outcome, 'slice');
    const healing = await ask({ operation: 'read-value', key });
    assert.equal(healing.outcome, 'ok', 'repair can still read the stored record');
  });

  it('commits a proposal with the same flush that accepts it', async () => {
    const record = {
      ...textRecord(versionAfter(at(1))),
      origin: { madeAt: at(20).clock, requestId: 'r', keyAbsentSince: undefined },
    };
    const outcomes: string[] = [];
    const accepted = { operation: 'accept', key, ballot: at(20), proposal: record } as const;
    const stored = { operation: 'replicate', key, record } as const;
    replica.handle([accepted, stored], (_index, { outcome }) => outcomes.push(outcome));
    assert.deepEqual(outcomes, []);
    await time.advance(50);
    assert.deepEqual(outcomes, ['ok', 'ok']);
    assert.deepEqual(storage.versionOf(key), record.version);
    assert.equal(storage.proposals.count, 1, 'the proposal is applied later');
  });

  it('stores the record on a decisive vote, unless the request is too old', async () => {
    const next = versionAfter(at(1));
    const decide = (madeAtMs: number, version: Version) =>
      ask({
        operation: 'accept',
        key,
        ballot: at(20),
        proposal: {
          ...textRecord(version),
          origin: { madeAt: at(madeAtMs).clock, requestId: 'r', keyAbsentSince: undefined },
        },
        isDecisive: true,
      });
    const reply = await decide(20, next);
    assert.ok(reply.outcome === 'ok');
    assert.deepEqual([reply.version, storage.versionOf(key)], [next, next]);
    const late = await decide(-2_000, versionAfter(next));
    assert.ok(late.outcome === 'ok');
    assert.deepEqual([late.version, storage.versionOf(key)], [undefined, next]);
  });

  it('rejects a ballot below its promise and reports the promise', async () => {
    await prepare(at(20));
    const next = versionAfter(at(1));
    assert.deepEqual(await accept(at(10), next), { outcome: 'preempted', promised: at(20) });
    assert.equal((await accept(at(20), next)).outcome, 'ok');
    const reply = await prepare(at(30));
    assert.ok(reply.outcome === 'prepared');
    assert.deepEqual(reply.proposal?.ballot, at(20));
    assert.deepEqual(reply.version, at(1), 'reads do not see uncommitted proposals');
  });

  it('acknowledges a proposal only when it is durable', async () => {
    storage.propose = () => new Promise(() => {});
    await assert.rejects(accept(at(20), versionAfter(at(1))), /never settles/);
  });

  it('rejects a proposal if it holds that version or a newer one', async () => {
    assert.deepEqual(await accept(at(20), at(1)), { outcome: 'refused', reason: 'superseded' });
    assert.equal(storage.proposals.count, 0);
  });
});
