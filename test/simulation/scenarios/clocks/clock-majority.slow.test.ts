import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { fastClockProblems } from '../../simulator/fast-clocks.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

const survivors = ['replica0', 'replica1'];

async function restartSurvivors(cluster: SimulatedCluster, skewMs = 0): Promise<void> {
  for (const node of cluster.names) cluster.kill(node);
  await cluster.time.settle(
    Promise.all(survivors.map((node, i) => cluster.boot(node, i * skewMs))),
  );
  await cluster.time.advance(3_000);
}

describe('two replicas that restart while every other node is down', () => {
  for (const [nodes, outMs, backMs, skewMs] of [
    [3, 1, 1, 0],
    [3, 150, 150, 0],
    [3, 290, 10, 200],
    [4, 1, 1, 0],
    [5, 150, 150, 0],
  ] as const) {
    it(`serve TTL requests: ${nodes} nodes, ${outMs}+${backMs} ms round trip`, async () => {
      const cluster = await SimulatedCluster.start({ nodes, isDurable: true });
      await cluster.putFor(3_600_000, 'replica0', 7, 'session');
      cluster.network.delayMs = (from) => (from === 'replica0' ? outMs : backMs);
      await restartSurvivors(cluster, skewMs);
      for (const node of survivors) {
        assert.equal(await cluster.get(node, 7), 'session');
        await cluster.putFor(5_000, node, 8, node);
        assert.equal(await cluster.get(node, 8), node);
        if (nodes === 3) await cluster.put(node, 9, 'weak', 'ONE');
      }
    });
  }

  it('refuse TTL requests if their clocks disagree', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    await cluster.putFor(3_600_000, 'replica0', 7, 'session');
    await restartSurvivors(cluster, 5_000);
    for (const node of survivors)
      await assert.rejects(cluster.get(node, 7), { code: 'CLOCK_SKEW' });
  });
});

it('serves every kind of write after two of five nodes have run alone with fast clocks', async () => {
  const cluster = new OperatedCluster({ nodes: 5 });
  await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  const clocks = { pair: survivors, aheadMs: 7_200_000, restarts: true };
  assert.deepEqual(await fastClockProblems(cluster, clocks), []);
});
