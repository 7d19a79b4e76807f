import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { repositoryRoot } from '../support/pages.ts';
import { connectClient } from '../support/simulated-client.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

describe('the client guide', () => {
  it('warns early that concurrent calls have no order, and that locks are not re-entrant', () => {
    const guide = readFileSync(join(repositoryRoot, 'docs/client.md'), 'utf8');
    const opening = guide.slice(0, guide.indexOf('## Conditional writes'));
    for (const text of ['calls have no order', 'increment(key, 1, { ttlMs })', 'not re-entrant']) {
      assert.ok(opening.includes(text), text);
    }
  });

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
