import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { exportEntries } from '../../../../src/server/handlers/export-handler.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { exportAll } from '../../simulator/exporters.ts';
import { collect } from '../../simulator/salvages.ts';
import {
  ExportReader,
  intercept,
  isHolding,
  keys,
  nodesWithViews,
  oldValues,
  putAll,
  startCluster,
} from './export-setup.ts';

const peers = ['replica1', 'replica2'];

describe('an export', () => {
  it('omits the puts, creates, deletes and conditional writes that follow its start', async () => {
    const cluster = await startCluster();
    const reader = await ExportReader.start(cluster);
    await putAll(cluster, 'new', [100, 105, 255]);
    await cluster.delete('replica2', 200);
    const change = {
      kind: 'write',
      condition: { kind: 'present' },
      value: textValue('x'),
    } as const;
    assert.ok((await cluster.writeIf('replica2', 210, change)).isApplied);
    assert.deepEqual(await reader.readAll(), oldValues);
    await cluster.time.advance(10);
    assert.deepEqual(nodesWithViews(cluster), []);
  });

  it('keeps a tombstone that GC purges during the scan', async () => {
    const gcTiming = { ageMsMin: 3_000, pollMs: 150 };
    const cluster = await startCluster({ tombstoneAgeMs: 3_000, gcTiming });
    await cluster.delete('replica1', 230, 'ALL');
    const reader = await ExportReader.start(cluster);
    const isPurged = (node: string) => !cluster.engine(node).parts.storage.get(Uint8Array.of(230));
    await cluster.time.until(() => cluster.names.every(isPurged), 50_000, 100);
    assert.deepEqual(await reader.readAll(), [...oldValues.slice(0, -1), '230=deleted']);
  });

  it('includes the writes that its coordinator missed, while another node is down', async () => {
    const cluster = await startCluster({ mode: 'NONE' });
    cluster.kill('replica0');
    await cluster.put('replica1', 0, 'new');
    await cluster.delete('replica1', 10);
    await cluster.time.settle(cluster.boot('replica0'));
    cluster.kill('replica2');
    await cluster.time.advance(3_000);
    const lines = await new ExportReader(cluster).readAll();
    assert.deepEqual(lines, ['0=new', '10=deleted', ...oldValues.slice(2)]);
  });

  it('survives the loss of a replica during the scan', async () => {
    for (const node of peers) {
      const cluster = await startCluster();
      const reader = await ExportReader.start(cluster);
      await putAll(cluster, 'new');
      cluster.kill(node);
      assert.deepEqual(await reader.readAll(), oldValues);
    }
  });

  for (const spaceLevel of ['reserve-only', 'exhausted'] as const) {
    it(`succeeds if the space of every disk is ${spaceLevel}`, async () => {
      const cluster = await startCluster();
      await cluster.time.advance(3_000);
      for (const node of cluster.names) cluster.disk(node).fileSystem.spaceLevel = spaceLevel;
      await cluster.time.advance(3_000);
      await assert.rejects(cluster.put('replica0', 5, 'refused'));
      assert.deepEqual(await new ExportReader(cluster).readAll(), oldValues);
    });
  }

  it('succeeds with round trips of 300 ms', async () => {
    const cluster = await startCluster();
    cluster.network.delayMs = () => 150;
    await cluster.time.advance(10_000);
    assert.deepEqual(await new ExportReader(cluster).readAll(), oldValues);
  });

  it('succeeds if one peer is near and the others are far', async () => {
    const cluster = await startCluster({ nodes: 5 });
    const isNear = (node: string) => node === 'replica0' || node === 'replica1';
    cluster.network.delayMs = (from, to) => (isNear(from) === isNear(to) ? 1 : 150);
    await cluster.time.advance(10_000);
    assert.deepEqual(await new ExportReader(cluster).readAll(), oldValues);
  });

  it('of an empty cluster says that it holds one instant', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const parts = exportEntries(cluster.engine('replica0').parts, { keyForm: undefined });
    const responses = await cluster.time.settle(collect(parts));
    assert.deepEqual(responses, [{ entries: [], oneInstant: true }]);
  });

  it('saves nothing for the tokens that a node has handed off', async () => {
    const cluster = await startCluster({ nodes: 4 });
    Object.assign(cluster.capacity, { savedRecordBytesMax: 1 });
    await ExportReader.start(cluster);
    const { ring, storage } = cluster.engine('replica0').parts;
    const others = keys.filter((token) => !ring.current.holds('replica0', token));
    const version = { clock: 1n, node: 'replica1' };
    await storage.remove(others.map((token) => ({ key: Uint8Array.of(token), version })));
    assert.ok(others.length > 0);
    assert.deepEqual(nodesWithViews(cluster), cluster.names);
  });

  it('frees the saved records that its scan has passed', async () => {
    const cluster = await startCluster();
    // Too little for the earlier records of all keys.
    Object.assign(cluster.capacity, { savedRecordBytesMax: 2_000 });
    const reader = new ExportReader(cluster);
    while (await reader.readPage()) {
      await putAll(cluster, 'new', keys.slice(0, reader.lines.length + 6));
      await cluster.time.advance(1_100);
    }
    assert.deepEqual(reader.lines, oldValues);
  });
});

describe('the pause of an export', () => {
  it('takes under a tenth of the time, although every node exports in a tight loop', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { names, network, time } = cluster;
    network.delayMs = () => 25;
    const endMs = time.nowMs + 20_000;
    let completed = 0;
    const loops = names.map(async (node) => {
      while (time.nowMs < endMs)
        completed += await exportAll(cluster, node).then(
          () => 1,
          () => 0,
        );
    });
    const samples: (readonly string[])[] = [];
    while (time.nowMs < endMs) {
      await time.advance(7);
      samples.push(names.filter((node) => isHolding(cluster, node)));
    }
    await time.settle(Promise.all(loops));
    for (const node of names) {
      const share = samples.filter((holding) => holding.includes(node)).length / samples.length;
      assert.ok(share > 0.01 && share < 0.1, `${node} paused for ${share} of the time`);
    }
    assert.ok(completed >= names.length, `${completed} exports completed`);
  });

  it('does not make other writes fail with CLOCK_SKEW', async () => {
    const cluster = await startCluster();
    const { time } = cluster;
    for (const node of peers)
      intercept(cluster, node, 'keep-view', (handle) => cluster.host(node).schedule(450, handle));
    const exported = exportAll(cluster, 'replica0');
    await time.until(() => peers.every((node) => isHolding(cluster, node)));
    // The replies to this read are the first in the batches that end the pause.
    const read = cluster.startRead('replica0', 10, 'ALL', 2_000);
    await time.advance(350);
    const written = cluster.startWrite('replica0', 20, textValue('new'), 'ALL', 2_000);
    await time.settle(Promise.all([exported, read, written]));
    assert.equal(await cluster.get('replica1', 20), 'new');
  });
});

describe('nothing stays paused or saves records', () => {
  it('after the coordinator crashes during the pause', async () => {
    const cluster = await startCluster();
    const { time } = cluster;
    exportAll(cluster, 'replica0').catch(() => undefined);
    await time.until(() => peers.every((node) => isHolding(cluster, node)));
    cluster.kill('replica0');
    const startMs = time.nowMs;
    await cluster.put('replica1', 10, 'new');
    assert.ok(time.nowMs - startMs < 520, `a put took ${time.nowMs - startMs} ms`);
    assert.deepEqual(nodesWithViews(cluster), []);
  });

  it('after the coordinator crashes during the scan', async () => {
    const cluster = await startCluster();
    await ExportReader.start(cluster);
    cluster.kill('replica0');
    assert.deepEqual(nodesWithViews(cluster), peers);
    assert.ok(!peers.some((node) => isHolding(cluster, node)));
    await cluster.time.advance(30_000);
    assert.deepEqual(nodesWithViews(cluster), []);
  });

  it('after the reader cancels', async () => {
    const cluster = await startCluster();
    const reader = await ExportReader.start(cluster);
    assert.deepEqual(nodesWithViews(cluster), cluster.names);
    await reader.cancel();
    await cluster.time.advance(10);
    assert.deepEqual(nodesWithViews(cluster), []);
    assert.ok(!cluster.names.some((node) => isHolding(cluster, node)));
  });
});
