import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ImportEntriesResponse_Outcome as Outcome } from '../../../../generated/quorate/v1/cluster.ts';
import { newEntry } from '../../../../src/cli/backup/formats/import-item.ts';
import { Salvage } from '../../../../src/cli/backup/salvage.ts';
import {
  type EntryResult,
  type ImportedEntry,
  importedEntry,
} from '../../../../src/client/transport/responses.ts';
import { keyBytes } from '../../../../src/model/key-bytes.ts';
import { byteOrderedPartitioner } from '../../../../src/model/partitioner.ts';
import { clockAtMs, formatVersion } from '../../../../src/model/version.ts';
import { checkpointMs, type FolderCopy } from '../../../support/disk/simulated-disk.ts';
import { textValue } from '../../../support/simulated-cluster.ts';
import { takeSnapshots } from '../../simulator/backups.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';
import { collect, exportOf, salvageFrom, survivorOf } from '../../simulator/salvages.ts';

/** A cluster without repair, in which each key has the value `old`. */
async function start(nodes: number, keys: readonly number[]): Promise<OperatedCluster> {
  const cluster = new OperatedCluster({
    nodes,
    mode: 'NONE',
    partitioner: byteOrderedPartitioner,
    tombstoneAgeMs: 5_000,
    scrubPassMs: 1e9,
  });
  await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  for (const key of keys) await cluster.put('replica0', key, 'old', 'ALL');
  return cluster;
}

/** Deletes keys and waits until GC has purged their tombstones. */
async function purge(cluster: OperatedCluster, ...keys: readonly Uint8Array[]): Promise<void> {
  const { coordinator } = cluster.engine('replica0').parts;
  const request = { value: undefined, level: 'ALL', timeoutMs: 2_000, isExplained: false } as const;
  for (const key of keys) await cluster.time.settle(coordinator.write({ key, ...request }));
  const isPurged = (node: string) =>
    keys.every((key) => !cluster.engine(node).parts.storage.get(key));
  await cluster.time.until(() => cluster.names.every(isPurged), 300_000, 500);
}

/** Kills all nodes, and starts only the survivors again. */
async function keepOnly(cluster: OperatedCluster, ...survivors: readonly string[]): Promise<void> {
  for (const node of cluster.names) if (cluster.isUp(node)) cluster.kill(node);
  for (const node of survivors) void cluster.boot(node);
  await cluster.time.advance(3_000);
}

function valuesOf(entries: readonly EntryResult[]): Record<number, string> {
  return Object.fromEntries(
    entries.flatMap(({ key, value }) =>
      value && 'text' in value ? [[keyBytes(key)[0], value.text]] : [],
    ),
  );
}

async function replace(cluster: OperatedCluster, key: number, text: string): Promise<void> {
  const { version } = (await cluster.read('replica1', key)).record ?? assert.fail('absent');
  const change = {
    kind: 'write',
    condition: { kind: 'version', version },
    value: textValue(text),
  } as const;
  assert.ok((await cluster.writeIf('replica1', key, change)).isApplied);
  await cluster.time.advance(1_000);
}

describe('a salvage', () => {
  it('keeps the changes since the export', async () => {
    const cluster = await start(3, [1, 2, 3, 4, 9]);
    const exported = await exportOf(cluster, 'replica0');
    await purge(cluster, Uint8Array.of(1), Uint8Array.of(9));
    await cluster.delete('replica0', 2, 'ALL');
    for (const key of [3, 5]) await cluster.put('replica0', key, 'new', 'ALL');
    await keepOnly(cluster, 'replica0');
    const { entries, salvage } = await salvageFrom(cluster, ['replica0'], exported);
    assert.deepEqual(valuesOf(entries), { 3: 'new', 4: 'old', 5: 'new' });
    assert.deepEqual(salvage.lostTokens, []);
  });

  it('takes missed writes and corrupt keys from the export', async () => {
    const cluster = await start(3, [1, 2, 4, 5, 6, 7]);
    await purge(cluster, ...[1, 2, 3, 6].map((token) => Uint8Array.of(token, 0)));
    await cluster.time.advance(checkpointMs);
    cluster.kill('replica0');
    await replace(cluster, 2, 'missed');
    await cluster.put('replica1', 3, 'missed');
    const exported = await exportOf(cluster, 'replica1');
    await keepOnly(cluster, 'replica0');
    // Key 6 lies between two pages.
    for (const key of [1, 6]) cluster.disk('replica0').flipRecord(Uint8Array.of(key), 1);
    const { entries, salvage } = await salvageFrom(cluster, ['replica0'], exported);
    assert.deepEqual(valuesOf(entries), valuesOf(exported));
    assert.equal(salvage.counts.export, 4);
    assert.doesNotMatch([...salvage.warnings()].join(), /presumed/);
    assert.match([...salvage.warnings()].join(), /replica0 has 2 corrupt records/);
  });

  it('of two among five nodes drops leftovers, and names the tokens without a survivor', async () => {
    // Of the survivors, both replicate token 10, replica1 has 60, replica0 has 160, and neither has 110.
    const cluster = await start(5, [10, 11, 60, 61, 110, 111, 160, 161]);
    const exported = await exportOf(cluster, 'replica0');
    const leftover = (await cluster.read('replica0', 60)).record ?? assert.fail('absent');
    await purge(cluster, ...[10, 60, 110, 160].map((key) => Uint8Array.of(key)));
    cluster.kill('replica0');
    for (const key of [11, 61, 111]) await cluster.put('replica1', key, 'new');
    await keepOnly(cluster, 'replica0', 'replica1');
    await cluster.give('replica0', Uint8Array.of(60), leftover);
    const { entries, salvage } = await salvageFrom(cluster, ['replica0', 'replica1'], exported);
    assert.deepEqual(valuesOf(entries), {
      11: 'new',
      61: 'new',
      110: 'old',
      111: 'old',
      161: 'old',
    });
    assert.equal(salvage.lostTokens.length, cluster.ring.tokensOwned('replica2'));
    assert.ok(salvage.lostTokens.includes(110));
  });

  it('does not trust a rebuilding node', async () => {
    const cluster = await start(3, [1]);
    await purge(cluster, Uint8Array.of(1, 0));
    const exported = await exportOf(cluster, 'replica0');
    await cluster.loseDisk('replica2');
    const { entries, salvage } = await salvageFrom(cluster, ['replica2'], exported);
    assert.deepEqual(valuesOf(entries), { 1: 'old' });
    assert.equal(salvage.lostTokens.length, 256);
  });

  it('merges a single snapshot with an older or a newer export', async () => {
    const cluster = await start(3, [1, 2]);
    const older = await exportOf(cluster, 'replica0');
    await purge(cluster, Uint8Array.of(1));
    await replace(cluster, 2, 'first');
    const snapshots = await cluster.time.settle(takeSnapshots(cluster));
    await replace(cluster, 2, 'second');
    await cluster.put('replica0', 3, 'new');
    const newer = await exportOf(cluster, 'replica0');
    await keepOnly(cluster);
    cluster.restore('replica1', snapshots?.get('replica1'));
    await keepOnly(cluster, 'replica1');
    const merged = async (exported: EntryResult[]) =>
      valuesOf((await salvageFrom(cluster, ['replica1'], exported)).entries);
    assert.deepEqual(await merged(older), { 2: 'first' });
    assert.deepEqual(await merged(newer), { 2: 'second', 3: 'new' });
  });

  it('rejects a blank node, but not a restored node that has not joined', async () => {
    const cluster = await start(3, [1]);
    const exported = await exportOf(cluster, 'replica0');
    const snapshots = await cluster.time.settle(takeSnapshots(cluster));
    await keepOnly(cluster);
    cluster.restore('replica1', snapshots?.get('replica1'));
    await keepOnly(cluster, 'replica1');
    const { entries } = await salvageFrom(cluster, ['replica1'], exported);
    assert.deepEqual(valuesOf(entries), { 1: 'old' });
    const blank = new OperatedCluster({ nodes: 3 });
    await keepOnly(blank, 'replica1');
    const salvaged = salvageFrom(blank, ['replica1'], exported);
    await assert.rejects(salvaged, /replica1 is not a survivor/);
  });

  it('rejects inputs from different clusters, and an unsorted export', async () => {
    const cluster = await start(1, [1, 2]);
    const exported = await exportOf(cluster, 'replica0');
    const named = async (clusterId: string) => {
      const survivor = await survivorOf(cluster, 'replica0');
      return { ...survivor, cluster: { ...survivor.cluster, clusterId } };
    };
    const foreign = exported.map((entry) => ({ ...entry, clusterId: 'b' }));
    await assert.rejects(
      collect(new Salvage([await named('a')]).merge([foreign])),
      /export is from cluster b/,
    );
    await assert.rejects(
      collect(new Salvage([await named('a'), await named('b')]).merge([])),
      /cluster b, not a/,
    );
    await assert.rejects(salvageFrom(cluster, ['replica0'], exported.reverse()), /out of order/);
  });
});

describe('a cluster that was restored from snapshots', () => {
  /** Key 1 is purged before the snapshots, and key 3 is written after the early ones. */
  async function backedUp() {
    const cluster = await start(3, [1, 2]);
    const older = await exportOf(cluster, 'replica0');
    await purge(cluster, Uint8Array.of(1));
    const early = await cluster.time.settle(takeSnapshots(cluster));
    await cluster.put('replica0', 3, 'new', 'ALL');
    const newer = await exportOf(cluster, 'replica0');
    await cluster.time.advance(60_000);
    const late = await cluster.time.settle(takeSnapshots(cluster));
    await keepOnly(cluster);
    return { cluster, older, newer, early, late };
  }

  /** Restores the cluster, and then rebuilds replica2. */
  async function restoreAll(
    cluster: OperatedCluster,
    snapshotOf: (node: string) => FolderCopy | undefined,
  ) {
    for (const node of cluster.names) cluster.restore(node, snapshotOf(node));
    await keepOnly(cluster, ...cluster.names);
    await cluster.loseDisk('replica2');
    const { rebuild } = cluster.engine('replica2').parts;
    await cluster.time.until(() => rebuild?.status().isOver === true, 300_000, 500);
  }

  it('gives every node the time of the earliest snapshot, for good', async () => {
    const { cluster, early, late } = await backedUp();
    const lateMs = cluster.host('replica0').realtimeMs() - 30_000;
    await restoreAll(cluster, (node) => (node === 'replica1' ? early : late)?.get(node));
    for (const node of ['replica0', 'replica2']) {
      await keepOnly(cluster, node);
      assert.ok((cluster.engine(node).parts.snapshotTime.ms ?? lateMs) < lateMs, node);
    }
  });

  it('protects its deletes although one snapshot was taken by a slow clock', async () => {
    const cluster = await start(3, [1, 2]);
    const exported = await exportOf(cluster, 'replica0');
    await purge(cluster, Uint8Array.of(1));
    await cluster.put('replica0', 3, 'new', 'ALL');
    cluster.host('replica2').skewMs = -3_600_000;
    const snapshots = await cluster.time.settle(takeSnapshots(cluster));
    await keepOnly(cluster);
    for (const node of cluster.names) cluster.restore(node, snapshots?.get(node));
    await keepOnly(cluster, ...cluster.names);
    const { entries } = await salvageFrom(cluster, ['replica0'], exported);
    assert.deepEqual(valuesOf(entries), { 2: 'old', 3: 'new' });
  });

  it('estimates the time if an older release restored the snapshot', async () => {
    const { cluster, older, early } = await backedUp();
    cluster.restore('replica1', early?.get('replica1'));
    await keepOnly(cluster, 'replica1');
    Object.defineProperty(cluster.engine('replica1').parts.snapshotTime, 'ms', {
      value: undefined,
    });
    const { entries } = await salvageFrom(cluster, ['replica1'], older);
    assert.deepEqual(valuesOf(entries), { 2: 'old' });
  });

  it('is salvaged from a rebuilt node without the keys deleted before the snapshots', async () => {
    const { cluster, older, newer, early } = await backedUp();
    await restoreAll(cluster, (node) => early?.get(node));
    await keepOnly(cluster, 'replica2');
    const merged = async (exported: EntryResult[]) =>
      valuesOf((await salvageFrom(cluster, ['replica2'], exported)).entries);
    assert.deepEqual(await merged(older), { 2: 'old' });
    assert.deepEqual(await merged(newer), { 2: 'old', 3: 'new' });
  });

  it('imports old records that arrived after the snapshots, unless later ones lack them', async () => {
    const cluster = await start(3, []);
    const load = async (exported: readonly ImportedEntry[]) => {
      const entries = exported.map(importedEntry);
      const request = { entries, asNew: false, overwrite: false, dryRun: false };
      const { outcomes } = await cluster.time.settle(
        cluster.ask('replica1', (handlers) =>
          handlers.importEntries(request, { timeoutMs: 9_000 }),
        ),
      );
      return outcomes;
    };
    const early = await cluster.time.settle(takeSnapshots(cluster));
    const dayOld = clockAtMs(cluster.host('replica0').realtimeMs() - 86_400_000);
    const version = formatVersion({ clock: dayOld, node: 'other' });
    await load([{ ...newEntry(Uint8Array.of(1), { kind: 'text', text: 'old' }), version }]);
    await keepOnly(cluster, ...cluster.names);
    const exported = await exportOf(cluster, 'replica2');
    await purge(cluster, Uint8Array.of(1));
    const late = await cluster.time.settle(takeSnapshots(cluster));
    for (const [snapshots, outcome] of [
      [late, Outcome.BELOW_FLOOR],
      [early, Outcome.STORED],
    ] as const) {
      await keepOnly(cluster);
      await restoreAll(cluster, (node) => snapshots?.get(node));
      assert.deepEqual(await load(exported), [outcome]);
    }
    const fromRestored = await exportOf(cluster, 'replica2');
    await keepOnly(cluster);
    await restoreAll(cluster, (node) => early?.get(node));
    assert.deepEqual(await load(fromRestored), [Outcome.STORED]);
  });

  it('imports a newer export whole, and an older one without undoing a delete', async () => {
    const { cluster, older, newer, early } = await backedUp();
    await restoreAll(cluster, (node) => early?.get(node));
    const load = async (exported: readonly EntryResult[], node: string) => {
      const entries = exported.map(importedEntry);
      const request = { entries, asNew: false, overwrite: false, dryRun: false };
      const { outcomes } = await cluster.time.settle(
        cluster.ask(node, (handlers) => handlers.importEntries(request, { timeoutMs: 9_000 })),
      );
      return outcomes;
    };
    for (const node of ['replica0', 'replica2'])
      assert.deepEqual(await load(older, node), [Outcome.BELOW_FLOOR, Outcome.STORED]);
    assert.deepEqual(await load(newer, 'replica2'), [Outcome.STORED, Outcome.STORED]);
    assert.deepEqual(valuesOf(await exportOf(cluster, 'replica1')), { 2: 'old', 3: 'new' });
    // 0.3.0 stored such a file, which may be from any cluster.
    const unnamed = older.map(({ clusterId: _, ...entry }) => entry);
    assert.deepEqual(await load(unnamed, 'replica0'), [Outcome.STORED, Outcome.STORED]);
  });
});
