import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

describe('a coordinator paused past a deadline', () => {
  for (const level of ['QUORUM', 'THREE'] as const) {
    it(`fails a put at ${level} with WRITE_TIMEOUT, not REPLICA_FAILURE`, async () => {
      const cluster = await SimulatedCluster.start({ nodes: 3 });
      const put = cluster.startWrite('replica0', 7, textValue('a'), level, 100);
      cluster.host('replica0').pause();
      cluster.time.at(cluster.time.nowMs + 200, () => cluster.host('replica0').resume());
      await assert.rejects(cluster.time.settle(put), { code: 'WRITE_TIMEOUT' });
    });
  }

  it('fails a get with READ_TIMEOUT, not REPLICA_FAILURE', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const get = cluster.startRead('replica0', 7, 'QUORUM', 100);
    cluster.host('replica0').pause();
    cluster.time.at(cluster.time.nowMs + 200, () => cluster.host('replica0').resume());
    await assert.rejects(cluster.time.settle(get), { code: 'READ_TIMEOUT' });
  });
});

describe('gets of large values through a non-replica coordinator', () => {
  for (const level of ['ONE', 'QUORUM'] as const) {
    it(`all succeed at ${level} with 100 in flight`, async () => {
      const cluster = await SimulatedCluster.start({ nodes: 4 });
      const value = { kind: 'bytes', bytes: new Uint8Array(1024 * 1024) } as const;
      await cluster.write('replica0', 70, value, 'ALL', 2_000);
      const gets = Array.from({ length: 100 }, () =>
        cluster.startRead('replica0', 70, level, 2_000).then(
          () => 'answered',
          (error: unknown) => String(error),
        ),
      );
      const outcomes = new Set(await cluster.time.settle(Promise.all(gets)));
      assert.deepEqual([...outcomes], ['answered']);
    });
  }
});

describe('a node that is stopped while it starts', () => {
  it('accepts no requests afterwards', async () => {
    const cluster = new SimulatedCluster({ nodes: 1 });
    const started = cluster.boot('replica0');
    await cluster.time.advance(100);
    const engine = cluster.engine('replica0');
    await engine.drain();
    await engine.stop();
    await cluster.time.advance(3_000);
    await started;
    await assert.rejects(cluster.put('replica0', 7, 'a'), { code: 'NODE_NOT_READY' });
  });
});

describe('a get whose newest version is on one replica only', () => {
  it('succeeds if that replica freezes between reporting the version and sending the value', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, mode: 'NONE' });
    const { network, time } = cluster;
    network.delayMs = (from, to) => ([from, to].includes('replica2') ? 5 : 1);
    const { version } = await cluster.put('replica0', 7, 'old', 'ALL');
    await time.advance(1_000);
    const newer = {
      version: { clock: version.clock + 2n, node: 'replica1' },
      value: textValue('new'),
    };
    await cluster.give('replica1', Uint8Array.of(7), newer);
    const read = cluster.startRead('replica0', 7, 'QUORUM', 2_000);
    await time.advance(1.5);
    cluster.host('replica1').pause();
    const { record } = await time.settle(read, 500);
    assert.deepEqual(record?.version, version);
  });
});
