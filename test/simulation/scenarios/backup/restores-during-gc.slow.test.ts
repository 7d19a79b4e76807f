import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type Entry,
  ImportEntriesResponse_Outcome as Outcome,
} from '../../../../generated/quorate/v1/cluster.ts';
import { clockAtMs, formatVersion } from '../../../../src/model/version.ts';
import type { Value } from '../../../../src/model/versioned-value.ts';
import { exportEntries } from '../../../../src/server/handlers/export-handler.ts';
import { importEntries } from '../../../../src/server/handlers/import-handler.ts';
import { entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { realtimeStartMs } from '../../../support/simulated-time.ts';

const hourMs = 3_600_000;
const { STORED, KEPT, BELOW_FLOOR } = Outcome;

/** A cluster with default settings that was created `ageMs` ago. */
async function start(ageMs = 24 * hourMs) {
  const versionBaseline = clockAtMs(realtimeStartMs - ageMs);
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, versionBaseline });
  const { time } = cluster;
  const components = { ...cluster.engine('replica0').parts, clock: cluster.host('replica0') };
  const entryOf = (hoursAgo: number, value: Value | undefined, key = [7], node = 'old'): Entry => {
    const version = { clock: clockAtMs(realtimeStartMs - hoursAgo * hourMs), node };
    return entryToWire(
      { key: Uint8Array.from(key), record: { version, value } },
      cluster.ring,
      'other',
    );
  };
  const load = async (entry: Entry, foreign = false, clusterId = 'own') => {
    const request = { entries: [entry], asNew: false, overwrite: false, dryRun: false, foreign };
    return (await time.settle(importEntries(components, request, { timeoutMs: 9_000 }, clusterId)))
      .outcomes[0];
  };
  const threshold = () => cluster.gcThresholdOf('replica0', 7);
  /** Lets an unrelated expired key on token 7 cause a GC round. */
  const collect = async () => {
    const before = threshold();
    const request = {
      key: Uint8Array.of(7, 9),
      level: 'ALL',
      timeoutMs: 2_000,
      isExplained: false,
    } as const;
    await time.settle(
      components.coordinator.write({ ...request, value: textValue('x'), ttlMs: 1 }),
    );
    time.skip(hourMs, 4_000);
    await time.until(() => threshold() > before, 120_000, 500);
  };
  const exportFirst = async (): Promise<Entry> => {
    const parts = exportEntries(components, { keyForm: undefined }, 'own');
    return (await time.settle(parts[Symbol.asyncIterator]().next())).value.entries[0];
  };
  const get = () => cluster.get('replica1', 7);
  const version = async () => formatVersion((await cluster.read('replica1', 7)).record?.version);
  return { cluster, time, entryOf, load, collect, exportFirst, get, version };
}

describe("another cluster's export", () => {
  it('keeps its versions in a new cluster, although its expired keys arrive hours earlier', async () => {
    const { time, entryOf, load, version } = await start(0);
    await load(entryOf(500, { ...textValue('page'), expireTimeMs: 1 }, [7, 1]));
    time.skip(5 * hourMs, 4_000);
    await time.advance(10_000);
    const withoutClusterId = { ...entryOf(500, textValue('ada')), clusterId: undefined };
    assert.equal(await load(withoutClusterId), STORED);
    assert.equal(await version(), withoutClusterId.version);
  });

  for (const node of ['old', 'n'.repeat(63)]) {
    it(`is stored once below the GC threshold, with a node name of ${node.length} bytes`, async () => {
      const { entryOf, load, collect, get, version } = await start();
      const entry = entryOf(8, textValue('ada'), [7], node);
      await collect();
      assert.deepEqual([await load(entry), await get()], [STORED, 'ada']);
      const first = await version();
      await collect();
      assert.deepEqual([await load(entry), await version()], [STORED, first]);
      await assert.rejects(load(entryOf(8, textValue('edited'), [7], node)), /different value/);
    });
  }

  it('keeps the order of several files across GC rounds', async () => {
    const { entryOf, load, collect, get } = await start();
    await load(entryOf(9, textValue('first')));
    await collect();
    assert.deepEqual([await load(entryOf(7, textValue('third'))), await get()], [STORED, 'third']);
    assert.deepEqual(
      [await load(entryOf(6, textValue('fourth'))), await get()],
      [STORED, 'fourth'],
    );
    await collect();
    assert.deepEqual([await load(entryOf(8, textValue('second'))), await get()], [KEPT, 'fourth']);
    assert.deepEqual([await load(entryOf(5, undefined)), await get()], [STORED, undefined]);
  });

  it('is stored while a replica is down', async () => {
    const { cluster, entryOf, load, collect, get } = await start();
    await load(entryOf(9, textValue('first')));
    await collect();
    cluster.kill('replica2');
    assert.deepEqual(
      [await load(entryOf(8, textValue('second'))), await get()],
      [STORED, 'second'],
    );
  });

  it("replaces neither a client's later value nor its tombstone", async () => {
    const { cluster, entryOf, load, collect, get } = await start();
    await cluster.put('replica0', 7, 'client');
    await collect();
    assert.deepEqual([await load(entryOf(8, textValue('old'))), await get()], [KEPT, 'client']);
    await cluster.delete('replica0', 7);
    assert.deepEqual([await load(entryOf(8, textValue('old'))), await get()], [KEPT, undefined]);
  });

  it('must be declared foreign if it does not name its cluster', async () => {
    const { entryOf, load, collect, get } = await start();
    const entry = { ...entryOf(8, textValue('ada')), clusterId: undefined };
    await collect();
    assert.deepEqual(
      [await load(entry), await load(entry, true), await get()],
      [BELOW_FLOOR, STORED, 'ada'],
    );
  });
});

describe("the cluster's own export", () => {
  it('keeps its order around an import of older records, here and in another cluster', async () => {
    const { cluster, entryOf, load, collect, exportFirst, get } = await start();
    await cluster.put('replica0', 7, 'deleted');
    const first = await exportFirst();
    await cluster.delete('replica0', 7);
    await collect();
    await load(entryOf(8, textValue('imported')));
    const second = await exportFirst();
    assert.deepEqual([await load(first), await get()], [KEPT, 'imported']);
    for (const entries of [
      [first, second],
      [second, first],
    ]) {
      const third = await start();
      third.time.skip(2 * hourMs, 4_000);
      await third.time.advance(5_000);
      for (const entry of entries) await third.load(entry, false, 'third');
      assert.equal(await third.get(), 'imported');
    }
  });

  it('does not undo a collected delete, even of a key that was restored from elsewhere', async () => {
    const { cluster, entryOf, load, collect, exportFirst, get } = await start(0);
    await load(entryOf(8, textValue('ada')));
    const own = await exportFirst();
    await cluster.delete('replica0', 7);
    await collect();
    assert.deepEqual([await load(own), await get()], [BELOW_FLOOR, undefined]);
  });
});
