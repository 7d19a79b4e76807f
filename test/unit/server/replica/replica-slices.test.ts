import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText, formatHex } from '../../../../src/base/bytes.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../src/model/ring.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { ReplicaSlices } from '../../../../src/server/replica/replica-slices.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { GcThresholdStore } from '../../../../src/server/storage/state/gc-threshold-store.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

class CountedStorage extends DurableStorage {
  reads = 0;

  override visit(...[walk, isWanted, visit]: Parameters<DurableStorage['visit']>) {
    return super.visit(walk, isWanted, (key, record) => {
      this.reads++;
      return visit(key, record);
    });
  }
}

/** A replica of all tokens, with the keys `user:10000` to `user:19999`. */
async function startReplica() {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const storage = new CountedStorage(new MemoryTables({ clock: new SystemClock() }));
  const gcThresholds = new GcThresholdStore(new MemoryTables({ clock }));
  const ring = new Ring({
    epoch: 1,
    partitioner: hashPartitioner,
    replicationFactor: 1,
    owners: evenOwners(['a']),
  });
  const replica = new ReplicaSlices({
    ...contextOf(clock, ring),
    storage,
    gcThresholds,
  });
  const version = { clock: 1n, node: 'a' };
  const value = { kind: 'text', bytes: encodeText('x') } as const;
  const keys = Array.from({ length: 10_000 }, (_, index) => encodeText(`user:${index + 10_000}`));
  await storage.applyBatch(keys.map((key) => ({ key, record: { version, value } })));
  storage.reads = 0;
  return { clock, keys, replica, storage, time };
}

describe('listing one token with a hash partitioner', () => {
  it('finds all its keys without reading the records of other tokens', async () => {
    const { keys, replica, storage } = await startReplica();
    const found: string[] = [];
    let lists = 0;
    let next: Uint8Array | undefined = new Uint8Array();
    while (next !== undefined) {
      const tokens = TokenSet.of([7]).toBytes();
      const listed = replica.list({ operation: 'list', key: next, tokens });
      assert.ok(listed.outcome === 'listed');
      found.push(...listed.keys.map(({ key }) => formatHex(key)));
      next = listed.next;
      lists++;
    }
    const wanted = keys.filter((key) => hashPartitioner.tokenOf(key) === 7);
    assert.deepEqual(found, wanted.map(formatHex));
    assert.equal(storage.reads, wanted.length);
    assert.ok(lists <= 5, `${lists} lists`);
  });
});

describe('slices that are requested together', () => {
  /** The number of keys that have been read when other work gets its first turn. */
  async function readsInOneIteration(slices: number, limit: number): Promise<number> {
    const { clock, replica, storage, time } = await startReplica();
    const tokens = TokenSet.of(Array.from({ length: 256 }, (_, token) => token)).toBytes();
    const request = {
      ...({ operation: 'read-slice', range: everything, tokens, sent: tokens } as const),
      ...{ isReverse: false, limit, bytesMax: 1_000_000, isOutline: false, groups: [] },
    };
    const replies = Array.from({ length: slices }, () => replica.read(request));
    const reads = await time.settle(sleep(clock, 0).then(() => storage.reads));
    for (const { outcome } of await time.settle(Promise.all(replies)))
      assert.equal(outcome, 'slice');
    assert.equal(storage.reads, slices * limit);
    return reads;
  }

  it('share an event loop iteration if they are short', async () => {
    assert.equal(await readsInOneIteration(16, 10), 160);
  });

  it('take an iteration each if they are long', async () => {
    assert.equal(await readsInOneIteration(3, 1_000), 1_000);
  });

  it('leave room for other work, however short they are', async () => {
    assert.ok((await readsInOneIteration(500, 1)) <= 32);
  });
});
