/**
 * Keys that show whether a ring change copied data. The loads cannot show this, because they repair
 * their own keys by reading and overwriting them.
 */
import assert from 'node:assert/strict';
import type { NemesisCluster } from './nemesis-cluster.ts';
import type { RingStep } from './ring-operator.ts';

const keys = new Set(Array.from({ length: 200 }, (_, index) => `unread:${index}`));
const options = { timeoutMs: 20_000 };

export async function writeUnreadKeys(cluster: NemesisCluster): Promise<void> {
  const client = cluster.client(cluster.nextHealthy());
  for (const key of keys) await client.put(key, { kind: 'text', text: 'x' }, options);
}

/** Checks that each key is on all its replicas. Former replicas may still have a copy too. */
export async function checkUnreadKeys(cluster: NemesisCluster, step: RingStep): Promise<void> {
  const { tokenRanges, replicationFactor } = await cluster.describe();
  let copies = 0;
  for (const name of new Set(tokenRanges.flatMap(({ preferenceList }) => preferenceList))) {
    for await (const { key, token } of cluster.client(name).listEntries(options)) {
      const range = tokenRanges.find(({ first, last }) => first <= token && token <= last);
      if (keys.has(Buffer.from(key).toString()) && range?.preferenceList.includes(name)) copies++;
    }
  }
  const expected = keys.size * replicationFactor;
  assert.equal(copies, expected, `${copies} of ${expected} copies exist after the ${step}`);
}
