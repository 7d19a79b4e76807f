import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { connectClient } from '../support/simulated-client.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

describe('the client guide', () => {
  it('recommends a call that leaves no concurrently incremented counter without a TTL', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { time } = cluster;
    const client = await time.settle(connectClient(cluster));
    const count = () => client.increment('hits', 1, { ttlMs: 60_000 });
    await time.settle(Promise.all(Array.from({ length: 20 }, count)));
    const [hits, ttlMs] = await time.settle(Promise.all([client.get('hits'), client.ttl('hits')]));
    assert.equal(hits, '20');
    assert.ok(ttlMs !== undefined && ttlMs > 50_000 && ttlMs <= 60_000, `${ttlMs} ms`);
  });
});
