import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { TrafficReport } from '../../../../src/model/traffic.ts';
import { gatherTraffic } from '../../../../src/server/traffic/gather-traffic.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** Starts a sample. `ended` resolves with its last report. */
function sample(cluster: SimulatedCluster, node: string, durationMs: number) {
  const { context, parts } = cluster.engine(node);
  const cancellation = new AbortController();
  const reports = gatherTraffic({ ...context, ...parts }, { durationMs, limit: 10 }, (cancel) =>
    cancellation.signal.addEventListener('abort', cancel),
  );
  const last = (async () => {
    let report: TrafficReport | undefined;
    for await (report of reports);
    return report ?? assert.fail('no report');
  })();
  // A test may await the failure only after it has advanced the time.
  last.catch(() => undefined);
  return {
    ended: (limitMs?: number) => cluster.time.settle(last, limitMs),
    cancel: () => cancellation.abort(),
  };
}

function read(cluster: SimulatedCluster, node: string, key: string): void {
  cluster.engine(node).parts.traffic.record('reads', 'keys', Buffer.from(key), Buffer.from('ada'));
}

function samplingNodes(cluster: SimulatedCluster): readonly string[] {
  return cluster.names.filter(
    (node) => cluster.isUp(node) && cluster.engine(node).parts.traffic.isSampling,
  );
}

describe('a traffic sample', () => {
  it('adds up the requests that all nodes receive while it runs', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    read(cluster, 'replica1', 'before');
    const { ended } = sample(cluster, 'replica0', 2_500);
    await cluster.time.advance(100);
    for (const node of cluster.names) read(cluster, node, 'hot');
    await cluster.time.advance(2_300);
    read(cluster, 'replica2', 'cold');
    const counts = { writes: 0, uncountedMax: 0 };
    assert.deepEqual(await ended(), {
      elapsedMs: 2_500,
      reads: 4,
      writes: 0,
      keys: [
        { name: Buffer.from('hot'), reads: 3, ...counts },
        { name: Buffer.from('cold'), reads: 1, ...counts },
      ],
      prefixes: [],
      callers: [{ name: Buffer.from('ada'), reads: 4, ...counts }],
      nodes: cluster.names,
      missing: [],
    });
    assert.deepEqual(samplingNodes(cluster), []);
  });

  it('names nodes that are down, frozen or restarted, and keeps their counts', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 5 });
    const { ended } = sample(cluster, 'replica0', 8_000);
    await cluster.time.advance(100);
    read(cluster, 'replica1', 'key');
    await cluster.time.advance(1_400);
    cluster.kill('replica1');
    cluster.kill('replica4');
    const booted = cluster.boot('replica4');
    await cluster.time.advance(6_400);
    await booted;
    cluster.host('replica2').pause();
    const { reads, nodes, missing } = await ended(3_000);
    assert.deepEqual([reads, nodes], [1, ['replica0', 'replica3']]);
    assert.deepEqual(missing, [
      { node: 'replica1', reason: 'unreachable' },
      { node: 'replica2', reason: 'unreachable' },
      { node: 'replica4', reason: 'partial' },
    ]);
  });

  it('misses nothing of a node that freezes and recovers', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { ended } = sample(cluster, 'replica0', 6_000);
    await cluster.time.advance(100);
    read(cluster, 'replica1', 'key');
    cluster.host('replica1').pause();
    await cluster.time.advance(4_000);
    cluster.host('replica1').resume();
    const { reads, missing } = await ended();
    assert.deepEqual([reads, missing], [1, []]);
  });

  it('ends on every node as soon as it is cancelled', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { ended, cancel } = sample(cluster, 'replica0', 60_000);
    await cluster.time.advance(100);
    assert.deepEqual(samplingNodes(cluster), cluster.names);
    cancel();
    await assert.rejects(ended(), { code: 'CANCELLED' });
    await cluster.time.advance(100);
    assert.deepEqual(samplingNodes(cluster), []);
  });

  it('ends within 10 s after its gathering node has crashed', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    sample(cluster, 'replica0', 60_000);
    await cluster.time.advance(100);
    cluster.kill('replica0');
    assert.deepEqual(samplingNodes(cluster), ['replica1', 'replica2']);
    await cluster.time.advance(10_000);
    assert.deepEqual(samplingNodes(cluster), []);
  });

  it('fails when its gathering node shuts down', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { ended } = sample(cluster, 'replica0', 60_000);
    await cluster.time.advance(100);
    cluster.engine('replica0').rejectRequests();
    await assert.rejects(ended(1_000), { code: 'NODE_NOT_READY' });
    await cluster.time.advance(100);
    assert.deepEqual(samplingNodes(cluster), []);
  });

  it('is refused by a node that takes part in four others', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 2 });
    for (const round of [1n, 2n, 3n, 4n])
      cluster.engine('replica1').parts.traffic.handle({ operation: 'poll-sample', round });
    await assert.rejects(sample(cluster, 'replica1', 1_000).ended(), { code: 'OVERLOADED' });
    const { missing } = await sample(cluster, 'replica0', 1_000).ended();
    assert.deepEqual(missing, [{ node: 'replica1', reason: 'busy' }]);
  });
});
