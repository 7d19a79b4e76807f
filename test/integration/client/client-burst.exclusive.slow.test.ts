/** The nodes share the client's event loop, so on a contended CPU the burst would delay their heartbeats. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { TestCluster } from '../../../src/testing/index.ts';

it('the typed client handles many concurrent calls', async (context) => {
  const cluster = await TestCluster.start();
  context.after(() => cluster.stop());
  const client = await cluster.connect();
  const keys = Array.from({ length: 10_000 }, (_, index) => `many:${index}`);
  await Promise.all(keys.map((key) => client.put(key, key, { timeoutMs: 20_000 })));
  const values = await Promise.all(keys.map((key) => client.get(key, { timeoutMs: 20_000 })));
  assert.deepEqual(values, keys);
});
