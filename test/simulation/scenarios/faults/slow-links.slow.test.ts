import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const add = { kind: 'add', by: 1n } as const;

describe('a conditional write over a link with a round trip of 300 ms', () => {
  it('needs three round trips although a nearby replica rejects every ballot', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    cluster.network.delayMs = (...ends) => (ends.includes('replica2') ? 150 : 1);
    cluster.host('replica1').skewMs = -3_600_000;
    await cluster.time.advance(3_000);
    assert.ok((await cluster.writeIf('replica0', 7, add, { timeoutMs: 1_000 })).isApplied);
  });

  it('overlaps the first fsync of an idle coordinator with the prepare phase', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    cluster.network.delayMs = () => 150;
    cluster.disk('replica0').fileSystem.slownessMs = 300;
    const startMs = cluster.time.nowMs;
    assert.ok((await cluster.writeIf('replica0', 7, add)).isApplied);
    const tookMs = cluster.time.nowMs - startMs;
    assert.ok(tookMs < 4 * 300, `took ${tookMs} ms`);
  });

  it('does not treat a ballot from a minute ago as contention', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    cluster.network.delayMs = () => 150;
    for (const node of ['replica1', 'replica2']) await cluster.writeIf(node, 7, add);
    await cluster.time.advance(60_000);
    await cluster.writeIf('replica1', 7, add);
    assert.ok((await cluster.writeIf('replica1', 7, add, { timeoutMs: 400 })).isApplied);
  });
});

describe('a client whose key has a first replica with congested peer links', () => {
  it('sends conditional writes to another replica after one timeout', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    const { network, time } = cluster;
    network.delayMs = (...ends) => (ends.includes('replica0') ? 700 : 1);
    const client = await time.settle(connectClient(cluster));
    await time.advance(5_000);
    await time.settle(Promise.allSettled([client.increment(7)]));
    for (const key of [8, 9, 10]) {
      const startMs = time.nowMs;
      const { explanation } = await time.settle(client.increment(key, 1, { explain: true }));
      assert.equal(explanation?.coordinator, 'replica1');
      assert.ok(time.nowMs - startMs < 100, 'the write tried the first replica again');
    }
  });
});
