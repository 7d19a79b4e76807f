import assert from 'node:assert/strict';
import type { QuorateClient } from '../../src/client/quorate-client.ts';
import type { SimulatedTime } from '../support/simulated-time.ts';

interface ProbeContext {
  readonly client: QuorateClient;
  readonly time: SimulatedTime;
  /** Used by this probe only. It may hold whatever an earlier, possibly failed, run left. */
  readonly key: string;
  /** Unique to this run. */
  readonly id: string;
}

/** Exercises one kind of operation at QUORUM; throws if a call fails or returns a wrong result. */
export type Probe = (context: ProbeContext) => Promise<void>;

const yearMs = 365 * 86_400_000;
/** Long enough for one renewal of a lease with the default TTL of `lead`. */
const leadMs = 4_000;

export const probes: Readonly<Record<string, Probe>> = {
  async put({ client, key, id }) {
    await client.get(key);
    await client.put(key, id);
    assert.equal(await client.get(key), id);
  },

  async delete({ client, key, id }) {
    await client.delete(key);
    assert.equal(await client.get(key), undefined);
    await client.put(key, id);
  },

  async conditions({ client, key, id }) {
    const created = await client.put(key, id, { ifAbsent: true });
    const ifVersion = created.applied ? created.version : created.current.version;
    assert.ok((await client.put(key, id, { ifVersion })).applied, 'ifVersion');
    assert.ok(!(await client.delete(key, { ifVersion })).applied, 'outdated ifVersion');
    assert.ok((await client.delete(key, { ifPresent: true })).applied, 'ifPresent');
    assert.ok((await client.put(key, id, { ifAbsent: true })).applied, 'ifAbsent');
  },

  async increment({ client, key }) {
    const { value } = await client.increment(key);
    // Writes of one key queue up, so the last gets the default timeout of all three.
    const sums = await Promise.all(
      [1, 1, 1].map((by) => client.increment(key, by, { timeoutMs: 6_000 })),
    );
    assert.deepEqual(new Set(sums.map((sum) => sum.value - value)), new Set([1, 2, 3]));
  },

  async ttl({ client, time, key, id }) {
    await client.get(key);
    await client.put(key, id, { ttlMs: 100 });
    await time.sleep(700);
    assert.equal(await client.get(key), undefined);
    await client.put(key, id, { ttlMs: yearMs });
    assert.equal(await client.get(key), id);
  },

  async list({ client, key, id }) {
    await client.put(`${key}/a`, id, { ttlMs: yearMs });
    const listed = new Map<string, unknown>();
    for await (const entry of client.list()) listed.set(entry.key, entry.value);
    assert.equal(listed.get(`${key}/a`), id);
  },

  async watch({ client, key, id }) {
    for await (const change of client.watch({ prefix: key, includeCurrent: true })) {
      if (change.type === 'current') await client.put(key, id);
      if (change.type === 'put' && change.value === id) return;
    }
    assert.fail('the watch ended before the write arrived');
  },

  async lock({ client, time, key }) {
    let holders = 0;
    const hold = async () => {
      assert.equal(++holders, 1, 'lock holders');
      await time.sleep(100);
      holders--;
    };
    await Promise.all([client.lock(key, hold), client.lock(key, hold)]);
  },

  async lead({ client, time, key }) {
    let wasLeading = false;
    await client.lead(key, async (signal) => {
      await time.sleep(leadMs);
      wasLeading = !signal.aborted;
    });
    assert.ok(wasLeading, 'leadership lasts');
  },

  async claim({ client, key, id }) {
    const first = await client.claim(key, () => id);
    assert.ok(first.done, 'the claim completes');
    assert.deepEqual(await client.claim(key, () => 'duplicate'), first);
  },

  async runOnce({ client, key, id }) {
    await client.runOnce(key, () => id);
    assert.equal((await client.runOnce(key, () => id)).ran, false);
    assert.equal((await client.runOnce(id, () => id)).ran, true);
  },
};
