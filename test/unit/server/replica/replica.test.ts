import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { formatHex } from '../../../../src/base/bytes.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import {
  clockAtMs,
  clockToMs,
  newerVersion,
  thresholdVersion,
  type Version,
} from '../../../../src/model/version.ts';
import type { KeyedRecord, VersionedValue } from '../../../../src/model/versioned-value.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { HybridClock } from '../../../../src/server/protocol/hybrid-clock.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { RecentChanges } from '../../../../src/server/replica/recent-changes.ts';
import { Replica } from '../../../../src/server/replica/replica.ts';
import type { GcRounds } from '../../../../src/server/replica/replica-context.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { OutcomeCache } from '../../../../src/server/storage/records/outcome-cache.ts';
import { PromisedBallots } from '../../../../src/server/storage/records/promised-ballots.ts';
import { SharedDigests } from '../../../../src/server/storage/records/shared-digests.ts';
import { GcThresholdStore } from '../../../../src/server/storage/state/gc-threshold-store.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { StorageError } from '../../../../src/server/storage/tables/storage-error.ts';
import { neverFailing } from '../../../support/cluster/never-failing.ts';
import { contextOf, noBootstrap, ringOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';
import { numberKey, textRecord } from '../../model/samples.ts';

const dayMs = 24 * 60 * 60 * 1_000;

/** A storage whose flush ends when the test says so. */
class SlowStorage extends DurableStorage {
  readonly batches: (readonly KeyedRecord[])[] = [];
  readonly flushes: (() => void)[] = [];
  failure: Error | undefined;
  isClockKnown = true;
  /** The version that is written but not yet durable. */
  inFlight: Version | undefined;

  override get(key: Uint8Array): VersionedValue | undefined {
    const record = super.get(key);
    const { value } = record ?? {};
    return (
      record && { ...record, value: value && { ...value, bytes: new Uint8Array(value.bytes) } }
    );
  }

  override versionOf(key: Uint8Array): Version | undefined {
    return this.get(key)?.version;
  }

  override newestVersionOf(key: Uint8Array): Version | undefined {
    return newerVersion(this.versionOf(key), this.inFlight);
  }

  override newestClock(): bigint | undefined {
    return this.isClockKnown ? super.newestClock() : undefined;
  }

  override async applyBatch(records: readonly KeyedRecord[]): Promise<readonly Version[]> {
    this.batches.push(records);
    await new Promise<void>((resolve) => this.flushes.push(resolve));
    if (this.failure !== undefined) throw this.failure;
    return super.applyBatch(records);
  }

  /** Ends all flushes. */
  async flush(): Promise<void> {
    for (const flush of this.flushes.splice(0)) flush();
    // Tables batch writes per event loop iteration, and one store may trigger another.
    for (let turn = 0; turn < 4; turn++) await settlePromises();
  }
}

describe('Replica', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let hybridClock: HybridClock;
  let storage: SlowStorage;
  let replica: Replica;
  let replies: [number, ReplicaReply][];
  let wishes: number[][];
  let gcThresholds: GcThresholdStore;
  let gcRounds: GcRounds;
  let watched: bigint;
  let noted: number[];
  let areThresholdsKnown: boolean;
  let fetches: number;
  let warnings: string[];
  /** The version that the other replicas hold. */
  let heldElsewhere: Version | undefined;

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    hybridClock = new HybridClock();
    storage = new SlowStorage(new MemoryTables({ clock: new SystemClock() }));
    wishes = [];
    const copies = {
      want: (round: bigint, tokens: TokenSet) => {
        wishes.push([...tokens.tokens()]);
        return { outcome: 'copying', isDone: round === 6n } as const;
      },
      fetch: async (key: Uint8Array) => {
        fetches++;
        if (heldElsewhere === undefined) return;
        const kept = replica.storeStreamed([{ key, record: textRecord(heldElsewhere) }], {
          isTrusted: () => false,
        });
        await storage.flush();
        await kept;
      },
    };
    fetches = 0;
    heldElsewhere = undefined;
    gcThresholds = new GcThresholdStore(new MemoryTables({ clock }));
    watched = 0n;
    noted = [];
    gcRounds = {
      handle: () => Promise.resolve({ outcome: 'refused', reason: 'not-now' }),
      isClosing: () => false,
      trackedBelow: () => watched,
      trackWrite: (token) => noted.push(token),
      untilReopened: () => undefined,
      raiseTo: async (token, threshold) => {
        if (threshold > gcThresholds.closedTimestampOf(token)) return false;
        await gcThresholds.raise([token], () => threshold);
        return true;
      },
    };
    areThresholdsKnown = true;
    const knowsThresholds = () => areThresholdsKnown;
    const context = contextOf(clock, ringOf('replica0', 'replica1', 'replica2', 'replica3'));
    const votes = {
      promises: new PromisedBallots(new MemoryTables({ clock }), clock, 0n),
      outcomes: new OutcomeCache(0n),
    };
    const changes = new RecentChanges({ clock, storage, incarnation: 1n });
    const parts = {
      hybridClock,
      storage,
      copies,
      gcThresholds,
      gcRounds,
      changes,
      ...votes,
      knowsThresholds,
    };
    replica = new Replica({
      failures: neverFailing,
      dirty: { mark: () => assert.fail('no write is dropped') },
      handleLock: () => assert.fail('no test sends a lock call'),
      handleSample: () => assert.fail('no test samples traffic'),
      leases: { isRunning: () => undefined, note: () => {}, noteAccepted: () => {} },
      bootstrap: noBootstrap,
      ...context,
      logger: { ...silentLogger, warn: (event) => warnings.push(event) },
      ...parts,
      sharedDigests: new SharedDigests({ ...context, ...parts }),
      hasHandedOver: () => false,
    });
    replies = [];
    warnings = [];
  });

  const handle = (...requests: ReplicaRequest[]) =>
    replica.handle(requests, (index, reply) => replies.push([index, reply]));
  const aheadBy = (ms: number) => ({ clock: clockAtMs(clock.realtimeMs() + ms), node: 'b' });
  const storing = (operation: 'store' | 'replicate', version: Version, key = 7) =>
    ({ operation, key: numberKey(key), record: textRecord(version) }) as const;
  const answered = (version: Version) => ({
    outcome: 'ok' as const,
    version,
    record: undefined,
    clockMs: clock.realtimeMs(),
  });

  it('acknowledges a store only when it is durable', async () => {
    const version = aheadBy(0);
    handle(storing('store', version));
    await settlePromises();
    assert.deepEqual(replies, []);
    await storage.flush();
    assert.deepEqual(replies, [[0, answered(version)]]);
  });

  it('serves reads synchronously from durable state', async () => {
    const version = aheadBy(0);
    handle(storing('store', version), { operation: 'read-value', key: numberKey(7) });
    const nothing = { ...answered(version), version: undefined };
    assert.deepEqual(replies, [[1, nothing]]);
    await storage.flush();
    replies = [];
    handle(
      { operation: 'read-value', key: numberKey(7) },
      { operation: 'read-version', key: numberKey(7) },
      { operation: 'query-version', key: numberKey(7) },
    );
    assert.deepEqual(replies, [
      [0, { ...answered(version), record: textRecord(version) }],
      [1, answered(version)],
      [2, answered(version)],
    ]);
  });

  it('refuses a malformed request, serves the others, and warns once a minute', async () => {
    const bad = { operation: 'unreadable', reason: 'a key of a wrong length' } as const;
    handle(bad, { operation: 'read-value', key: numberKey(7) }, bad);
    const refusal = { outcome: 'refused', reason: 'unreadable' };
    assert.deepEqual(replies, [
      [0, refusal],
      [1, { ...answered(aheadBy(0)), version: undefined }],
      [2, refusal],
    ]);
    assert.equal(warnings.length, 1);
    await time.advance(60_000);
    handle(bad);
    assert.equal(warnings.length, 2);
  });

  it('reports an upper bound on the clocks of its versions', async () => {
    handle({ operation: 'query-clock' });
    assert.deepEqual(replies.splice(0), [[0, { ...answered(aheadBy(0)), version: undefined }]]);
    handle(storing('store', aheadBy(200), 7), storing('store', aheadBy(0), 8));
    await storage.flush();
    replies = [];
    handle({ operation: 'query-clock' });
    const version = thresholdVersion(aheadBy(200).clock);
    assert.deepEqual(replies, [[0, { ...answered(aheadBy(0)), version }]]);
  });

  it('refuses a clock query if its bound is unknown or over 200 ms ahead', async () => {
    handle(storing('store', aheadBy(201)));
    await storage.flush();
    replies = [];
    handle({ operation: 'query-clock' });
    storage.isClockKnown = false;
    handle({ operation: 'query-clock' });
    const notNow = [0, { outcome: 'refused', reason: 'not-now' }];
    assert.deepEqual(replies, [notNow, notNow]);
  });

  it('applies all stores that arrive together in one batch', async () => {
    const [older, newer] = [aheadBy(0), aheadBy(1)];
    handle(storing('store', newer, 1), storing('replicate', older, 2), storing('store', older, 1));
    assert.equal(storage.batches.length, 1);
    await storage.flush();
    assert.deepEqual(replies, [
      [0, answered(newer)],
      [1, answered(older)],
      [2, answered(newer)],
    ]);
  });

  it('acknowledges an older write with the newer version that it holds', async () => {
    const [older, newer] = [aheadBy(-5), aheadBy(0)];
    handle(storing('store', newer));
    await storage.flush();
    handle(storing('store', older));
    await storage.flush();
    assert.deepEqual(replies.at(-1), [0, answered(newer)]);
  });

  it('refuses a new write more than 500 ms ahead of its clock, and stores nothing', async () => {
    handle(storing('store', aheadBy(501)), storing('store', aheadBy(500), 8));
    await storage.flush();
    assert.deepEqual(replies, [
      [0, { outcome: 'refused', reason: 'clock-ahead' }],
      [1, answered(aheadBy(500))],
    ]);
    assert.equal(storage.get(numberKey(7)), undefined);
  });

  it('accepts an existing version up to a day ahead of its clock', async () => {
    const version = aheadBy(dayMs);
    handle(storing('replicate', version));
    await storage.flush();
    assert.deepEqual(replies, [[0, answered(version)]]);
    assert.equal(fetches, 0);
  });

  it('accepts a version further ahead only if another replica holds it', async () => {
    const version = aheadBy(dayMs + 1);
    const replicate = storing('replicate', version);
    handle(replicate);
    await settlePromises();
    assert.deepEqual(replies, [[0, { outcome: 'refused', reason: 'clock-ahead' }]]);
    assert.equal(storage.get(numberKey(7)), undefined);
    heldElsewhere = version;
    handle(replicate);
    // One flush for the copy, one for what follows it.
    await storage.flush();
    await storage.flush();
    assert.deepEqual(replies.at(-1), [0, answered(version)]);
    assert.equal(fetches, 2);
    handle(replicate);
    await settlePromises();
    assert.deepEqual(replies.at(-1), [0, answered(version)]);
    assert.equal(fetches, 2);
  });

  it('refuses all requests for a token that it does not own', async () => {
    const key = numberKey(64);
    handle({ operation: 'read-value', key }, { operation: 'query-version', key });
    handle(storing('replicate', aheadBy(0), 64));
    const refused = { outcome: 'refused', reason: 'not-a-replica' };
    assert.deepEqual(replies, [
      [0, refused],
      [1, refused],
      [0, refused],
    ]);
    assert.equal(storage.batches.length, 0);
  });

  it('reports an unknown outcome when storage fails', async () => {
    storage.failure = new Error('no disk');
    handle(storing('store', aheadBy(0), 1), storing('store', aheadBy(0), 2));
    await storage.flush();
    const failed = { outcome: 'unknown', reason: 'failed' };
    assert.deepEqual(replies, [
      [0, failed],
      [1, failed],
    ]);
  });

  it('advances its clock to stored versions, unless they are too far ahead', () => {
    handle(storing('replicate', aheadBy(400)));
    assert.equal(hybridClock.next(clock.realtimeMs()), aheadBy(400).clock + 1n);
    handle(storing('replicate', aheadBy(3_600_000)));
    assert.equal(hybridClock.next(clock.realtimeMs()), aheadBy(400).clock + 2n);
  });

  it('refuses reads but accepts writes while rebuilding', async () => {
    replica.setStatus({ servesReads: false });
    const version = aheadBy(0);
    const key = numberKey(7);
    handle(
      { operation: 'read-value', key },
      { operation: 'read-version', key },
      { operation: 'query-version', key },
      { operation: 'list', key, tokens: TokenSet.of([7]).toBytes() },
      { operation: 'compare', compared: [{ key, version }] },
      { operation: 'query-clock' },
      storing('replicate', version),
    );
    await storage.flush();
    const refused = { outcome: 'refused', reason: 'rebuilding' };
    assert.deepEqual(
      replies.slice(0, 6),
      [0, 1, 2, 3, 4, 5].map((index) => [index, refused]),
    );
    assert.deepEqual(replies[6], [6, answered(version)]);
  });

  it('refuses writes on a full disk, detected before or during the write', async () => {
    replica.setStatus({ takesWrites: false });
    const refused = { outcome: 'refused', reason: 'read-only' };
    handle(storing('store', aheadBy(0)), { operation: 'read-version', key: numberKey(7) });
    assert.deepEqual(replies, [
      [0, refused],
      [1, { ...answered(aheadBy(0)), version: undefined }],
    ]);
    replica.setStatus({ takesWrites: true });
    replies = [];
    storage.failure = new StorageError('NO_SPACE');
    handle(storing('replicate', aheadBy(0)));
    await storage.flush();
    assert.deepEqual(replies, [[0, refused]]);
  });

  it('never reports a corrupt record as absent', () => {
    storage.corrupt.report(numberKey(7));
    for (const operation of ['read-value', 'read-version', 'query-version'] as const) {
      handle({ operation, key: numberKey(7) }, { operation, key: numberKey(8) });
      assert.deepEqual(replies.splice(0), [
        [0, { outcome: 'refused', reason: 'corrupt' }],
        [1, { ...answered(aheadBy(0)), version: undefined }],
      ]);
    }
    const list = (token: number) =>
      handle({ operation: 'list', key: numberKey(0), tokens: TokenSet.of([token]).toBytes() });
    list(7);
    list(8);
    assert.deepEqual(replies, [
      [0, { outcome: 'listed', keys: [], corrupt: [Buffer.of(7)], next: undefined }],
      [0, { outcome: 'listed', keys: [], corrupt: [], next: undefined }],
    ]);
  });

  it('refuses hints during a rebuild until the GC thresholds are known', async () => {
    replica.setStatus({ servesReads: false });
    areThresholdsKnown = false;
    handle(storing('replicate', aheadBy(0), 1), storing('store', aheadBy(0), 2));
    await storage.flush();
    assert.deepEqual(replies, [
      [0, { outcome: 'refused', reason: 'rebuilding' }],
      [1, answered(aheadBy(0))],
    ]);
  });

  describe('with a GC threshold', () => {
    const threshold = () => ({ clock: aheadBy(-10_000).clock, node: '!' });
    const hold = async (key: number, record: VersionedValue) => {
      const stored = storage.applyBatch([{ key: numberKey(key), record }]);
      await storage.flush();
      await stored;
    };
    const ask = (key: number) => {
      for (const operation of ['read-value', 'read-version', 'query-version'] as const) {
        handle({ operation, key: numberKey(key) });
      }
      return replies.splice(0).map(([, reply]) => reply);
    };
    const belowFloor = { outcome: 'refused', reason: 'below-gc-threshold' };
    const below = () => aheadBy(-10_001);
    const above = () => aheadBy(-9_999);

    beforeEach(async () => {
      await time.settle(gcThresholds.setClosedTimestamps([7], () => threshold().clock));
      await time.settle(gcThresholds.raise([7], () => threshold().clock));
    });

    it('reports an absent key with the threshold of its own token', () => {
      assert.deepEqual(ask(7), [
        answered(threshold()),
        answered(threshold()),
        answered(threshold()),
      ]);
      const nothing = { ...answered(threshold()), version: undefined };
      assert.deepEqual(ask(8), [nothing, nothing, nothing]);
    });

    it('hides a tombstone below the threshold', async () => {
      await hold(7, { version: below(), value: undefined });
      assert.deepEqual(ask(7), [
        answered(threshold()),
        answered(threshold()),
        answered(threshold()),
      ]);
      handle({ operation: 'list', key: numberKey(0), tokens: TokenSet.of([7]).toBytes() });
      assert.deepEqual(replies, [
        [0, { outcome: 'listed', keys: [], corrupt: [], next: undefined }],
      ]);
    });

    it('returns a tombstone above the threshold and a value below it', async () => {
      await hold(7, { version: above(), value: undefined });
      const tombstone = { version: above(), value: undefined };
      const answer = answered(above());
      assert.deepEqual(ask(7), [{ ...answer, record: tombstone }, answer, answer]);
      const other = Uint8Array.of(7, 7);
      const stored = storage.applyBatch([{ key: other, record: textRecord(below()) }]);
      await storage.flush();
      await stored;
      handle({ operation: 'read-value', key: other }, { operation: 'read-version', key: other });
      handle({ operation: 'query-version', key: other });
      assert.deepEqual(
        replies.map(([, reply]) => reply),
        [
          { ...answered(below()), record: textRecord(below()) },
          answered(below()),
          // The next write must pick a greater version, or it would be refused.
          answered(threshold()),
        ],
      );
    });

    it('refuses unknown records below the threshold from any source, and accepts newer ones', async () => {
      await hold(7, { version: aheadBy(-20_000), value: undefined });
      handle(
        storing('store', below()),
        storing('replicate', below()),
        storing('replicate', above()),
      );
      await storage.flush();
      assert.deepEqual(replies, [
        [0, belowFloor],
        [1, belowFloor],
        [2, answered(above())],
      ]);
    });

    it('acknowledges a record that it already holds, even below the threshold', async () => {
      await hold(7, textRecord(below()));
      handle(storing('replicate', below()), storing('replicate', aheadBy(-20_000)));
      await storage.flush();
      assert.deepEqual(replies, [
        [0, answered(below())],
        [1, answered(below())],
      ]);
    });

    it('stores a streamed record below the threshold only from a trusted source', async () => {
      const copied = async (isTrusted: boolean) => {
        const kept = replica.storeStreamed([{ key: numberKey(7), record: textRecord(below()) }], {
          isTrusted: () => isTrusted,
        });
        await storage.flush();
        return [await kept, storage.get(numberKey(7)) !== undefined];
      };
      assert.deepEqual(await copied(false), [true, false]);
      assert.deepEqual(await copied(true), [true, true]);
    });

    it('adopts the threshold of another replica if it has closed that timestamp', async () => {
      const gcThresholdOf = (ms: number) => ({ clock: aheadBy(ms).clock, node: '!' });
      const replicate = async (ms: number) => {
        const record = { version: gcThresholdOf(ms), value: undefined };
        handle({ operation: 'replicate', key: numberKey(7), record });
        await time.advance(0);
        return replies.pop()?.[1];
      };
      const rebuilding = { outcome: 'refused', reason: 'rebuilding' };
      assert.deepEqual(await replicate(-9_000), rebuilding);
      await time.settle(gcThresholds.setClosedTimestamps([7], () => gcThresholdOf(-9_000).clock));
      assert.deepEqual(await replicate(-9_000), answered(gcThresholdOf(-9_000)));
      assert.equal(gcThresholds.gcThresholdOf(7), gcThresholdOf(-9_000).clock);
      assert.equal(storage.entryCount(), 0);
      await hold(7, textRecord(above()));
      await time.settle(gcThresholds.setClosedTimestamps([7], () => gcThresholdOf(0).clock));
      assert.deepEqual(await replicate(0), { outcome: 'refused', reason: 'corrupt' });
      assert.notEqual(storage.get(numberKey(7))?.value, undefined);
    });

    it('replaces an expired value with a threshold version', async () => {
      const { version, value } = textRecord(below());
      assert.ok(value !== undefined);
      const expireTimeMs = clock.realtimeMs() - 1;
      await hold(7, { version, value: { ...value, expireTimeMs } });
      handle({
        operation: 'replicate',
        key: numberKey(7),
        record: { version: threshold(), value: undefined },
      });
      await time.advance(0);
      await storage.flush();
      assert.deepEqual(replies, [[0, answered(threshold())]]);
      assert.deepEqual(storage.get(numberKey(7)), { version: threshold(), value: undefined });
    });

    it('reports a value that expired below the threshold as absent, regardless of its clock', async () => {
      const { version, value } = textRecord(below());
      assert.ok(value !== undefined);
      const thresholdMs = clockToMs(threshold().clock);
      const expiring = (expireTimeMs: number) => ({ version, value: { ...value, expireTimeMs } });
      const keys = [thresholdMs, thresholdMs - 1].map((ms, index) => {
        const key = Uint8Array.of(7, index);
        return { key, record: expiring(ms) };
      });
      const stored = storage.applyBatch(keys);
      await storage.flush();
      await stored;
      const [kept, gone] = [answered(below()), answered(threshold())];
      clock.skewMs += 1_000_000;
      for (const { key } of keys) handle({ operation: 'read-version', key });
      const at = { clockMs: clock.realtimeMs() };
      assert.deepEqual(replies, [
        [0, { ...kept, ...at }],
        [0, { ...gone, ...at }],
      ]);
      for (const { key } of keys) handle({ operation: 'read-value', key });
      const values = replies
        .slice(2)
        .map(([, reply]) => reply.outcome === 'ok' && reply.record?.value?.expireTimeMs);
      assert.deepEqual(values, [thresholdMs, undefined]);
    });

    it('tracks writes below the target of a GC round', async () => {
      watched = aheadBy(-1_000).clock;
      handle(storing('replicate', above()), storing('replicate', aheadBy(-1_000), 8));
      await storage.flush();
      assert.deepEqual(noted, [7]);
      handle(storing('replicate', above()));
      await storage.flush();
      assert.deepEqual(noted, [7], 'a record that is already held is not tracked');
    });
  });

  it('reports only the versions that differ from those read', async () => {
    const [older, same, newer] = [aheadBy(1), aheadBy(2), aheadBy(3)];
    for (const [key, version] of [
      [1, older],
      [2, same],
      [3, newer],
    ] as const) {
      handle(storing('replicate', version, key));
    }
    await storage.flush();
    replies = [];
    const compare = (...compared: readonly (readonly [number, Version | undefined])[]) => {
      const pairs = compared.map(([key, version]) => ({ key: numberKey(key), version }));
      handle({ operation: 'compare', compared: pairs });
      const [[, reply] = []] = replies.splice(0);
      assert.ok(reply?.outcome === 'compared');
      return reply.differences;
    };
    assert.deepEqual(compare([1, same], [2, same], [3, same], [4, same], [5, undefined]), [
      { index: 0, version: older },
      { index: 2, version: newer },
      { index: 3, version: undefined },
    ]);
    assert.deepEqual(compare([2, undefined]), [{ index: 0, version: same }]);
    const notHeld = 100;
    storage.corrupt.report(numberKey(6));
    assert.deepEqual(compare([notHeld, same], [6, same]), []);
    await time.settle(gcThresholds.setClosedTimestamps([7], () => same.clock));
    await time.settle(gcThresholds.raise([7], () => same.clock));
    const threshold = { clock: same.clock, node: '!' };
    assert.deepEqual(compare([7, older], [7, threshold], [7, undefined]), [
      { index: 0, version: threshold },
      { index: 2, version: threshold },
    ]);
  });

  it('reports no difference while the version that was read is being flushed', async () => {
    const [older, newer] = [aheadBy(1), aheadBy(2)];
    handle(storing('replicate', older));
    await storage.flush();
    replies = [];
    const request: ReplicaRequest = {
      operation: 'compare',
      compared: [{ key: numberKey(7), version: newer }],
    };
    storage.inFlight = newer;
    handle(request);
    storage.inFlight = aheadBy(3);
    handle(request);
    storage.inFlight = undefined;
    handle(request);
    assert.deepEqual(replies, [
      [0, { outcome: 'compared', differences: [] }],
      [0, { outcome: 'compared', differences: [] }],
      [0, { outcome: 'compared', differences: [{ index: 0, version: older }] }],
    ]);
  });

  it('lists only the keys of the requested tokens, slice by slice', async () => {
    const version = aheadBy(0);
    const keys = [1, 2, 2, 3, 200].map((token, index) => Uint8Array.of(token, index));
    const records = keys.map((key) => ({ key, record: textRecord(version) }));
    const stored = storage.applyBatch(records);
    await storage.flush();
    await stored;
    const tokens = TokenSet.of([2, 200]).toBytes();
    const found: Uint8Array[] = [];
    let key: Uint8Array | undefined = new Uint8Array();
    for (let slices = 0; key !== undefined && slices < 10; slices++) {
      handle({ operation: 'list', key, tokens });
      const [, reply] = replies.pop() ?? [];
      assert.ok(reply?.outcome === 'listed');
      found.push(...reply.keys.map((keyed) => keyed.key));
      key = reply.next;
    }
    assert.equal(key, undefined, 'it ends');
    assert.deepEqual(found.map(formatHex), ['0201', '0202', 'c804']);
  });

  it('forwards copy requests with their tokens', () => {
    const tokens = TokenSet.of([0, 9, 255]);
    handle({ operation: 'repair-tokens', round: 5n, tokens: tokens.toBytes() });
    handle({ operation: 'repair-tokens', round: 6n, tokens: tokens.toBytes() });
    assert.deepEqual(
      replies.map(([, reply]) => reply),
      [false, true].map((isDone) => ({ outcome: 'copying', isDone })),
    );
    assert.deepEqual(wishes, [
      [0, 9, 255],
      [0, 9, 255],
    ]);
  });

  it('keeps the proposal with the greater ballot, whatever its source', async () => {
    const nowMs = clock.realtimeMs();
    const root = { clock: clockAtMs(nowMs - 100), node: 'replica1' };
    const origin = { madeAt: clockAtMs(nowMs - 90), requestId: 'a', keyAbsentSince: undefined };
    const proposal = { ...textRecord({ ...root, number: 1 }), origin };
    const ballotAt = (ms: number) => ({ clock: clockAtMs(nowMs + ms), node: 'replica1' });
    // Store the proposal directly, as repair does.
    await storage.propose([{ key: numberKey(7), ballot: ballotAt(0), record: proposal }]);
    const accept = { operation: 'accept', key: numberKey(7), proposal } as const;
    handle({ ...accept, ballot: ballotAt(-50) });
    assert.deepEqual(replies, [[0, { outcome: 'preempted', promised: ballotAt(0) }]]);
    assert.deepEqual(storage.proposalOf(numberKey(7))?.ballot, ballotAt(0));
  });

  it('reports a version no older than the write time of the stored record', async () => {
    const nowMs = clock.realtimeMs();
    const version = { clock: clockAtMs(nowMs - 9_000), node: 'replica1', number: 3 };
    const origin = { madeAt: clockAtMs(nowMs + 300), requestId: 'a', keyAbsentSince: undefined };
    handle({
      operation: 'replicate',
      key: numberKey(7),
      record: { ...textRecord(version), origin },
    });
    await storage.flush();
    handle({ operation: 'query-version', key: numberKey(7) });
    const reply = replies.at(-1)?.[1];
    assert.ok(reply?.outcome === 'ok' && reply.version !== undefined);
    assert.ok(reply.version.clock >= origin.madeAt);
  });
});
