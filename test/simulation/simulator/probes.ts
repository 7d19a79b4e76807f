import assert from 'node:assert/strict';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import type { HeldLock } from '../../../src/client/recipes/lease.ts';
import type { SimulatedTime } from '../../support/simulated-time.ts';

interface ProbeContext {
  readonly client: QuorateClient;
  readonly time: SimulatedTime;
  /** Used by this probe only. It may hold whatever an earlier, possibly failed, run left. */
  readonly key: string;
  /** Unique to this run. */
  readonly id: string;
  /** The ids of failed runs on this key, whose writes may still take effect. */
  readonly failedIds: readonly string[];
}

/** Exercises one kind of operation at QUORUM; throws if a call fails or returns a wrong result. */
export type Probe = (context: ProbeContext) => Promise<void>;

const yearMs = 365 * 86_400_000;
/** Long enough for one renewal of a lease with the default TTL of `lead`. */
const leadMs = 4_000;

export const probes: Readonly<Record<string, Probe>> = {
  async put({ client, key, id, failedIds }) {
    await client.get(key);
    await client.put(key, id);
    assertOneOf(await client.get(key), [id, ...failedIds]);
  },

  async delete({ client, key, id, failedIds }) {
    await client.delete(key);
    assertOneOf(await client.get(key), [undefined, ...failedIds]);
    await client.put(key, id);
  },

  async conditions({ client, key, id, failedIds }) {
    // A late write of a failed run can falsify a condition, but cannot bring a version back.
    const assertApplied = ({ applied }: { readonly applied: boolean }, condition: string) =>
      assert.ok(applied || failedIds.length > 0, condition);
    const created = await client.put(key, id, { ifAbsent: true });
    const ifVersion = created.applied ? created.version : created.current.version;
    assertApplied(await client.put(key, id, { ifVersion }), 'ifVersion');
    assert.ok(!(await client.delete(key, { ifVersion })).applied, 'outdated ifVersion');
    assertApplied(await client.delete(key, { ifPresent: true }), 'ifPresent');
    assertApplied(await client.put(key, id, { ifAbsent: true }), 'ifAbsent');
  },

  async increment({ client, key, failedIds }) {
    const { value } = await client.increment(key);
    // Writes of one key queue up, so the last gets the default timeout of all three.
    const sums = await Promise.all(
      [1, 1, 1].map((by) => client.increment(key, by, { timeoutMs: 6_000 })),
    );
    const gains = new Set(sums.map((sum) => sum.value - value));
    // Each failed run sent at most four increments.
    const gainMax = 3 + 4 * failedIds.length;
    const isRight = gains.size === 3 && [...gains].every((gain) => gain >= 1 && gain <= gainMax);
    assert.ok(isRight, `three increments of ${value} gave ${sums.map((sum) => sum.value)}`);
    // The first increment runs alone, so the second usually has the intermediate version of a batch.
    const ifVersion = sums.toSorted((left, right) => left.value - right.value)[1]?.version ?? '';
    assert.ok(!(await client.put(key, '0', { ifVersion })).applied, 'replaced version of a sum');
  },

  async ttl({ client, time, key, id, failedIds }) {
    await client.get(key);
    await client.put(key, id, { ttlMs: 100 });
    await time.sleep(700);
    assertOneOf(await client.get(key), [undefined, ...failedIds]);
    await client.put(key, id, { ttlMs: yearMs });
    // The late write of a failed run may be the one that expires.
    assertOneOf(await client.get(key), failedIds.length > 0 ? [id, undefined, ...failedIds] : [id]);
  },

  async list({ client, key, id, failedIds }) {
    await client.put(`${key}/a`, id, { ttlMs: yearMs });
    const listed = new Map<string, unknown>();
    for await (const entry of client.list()) listed.set(entry.key, entry.value);
    assertOneOf(listed.get(`${key}/a`), [id, ...failedIds]);
  },

  async watch({ client, key, id }) {
    for await (const change of client.watch({ prefix: key, includeCurrent: true })) {
      if (change.type === 'current') await client.put(key, id);
      if (change.type === 'put' && change.value === id) return;
    }
    assert.fail('the watch ended before the write arrived');
  },

  async lock({ client, time, key }) {
    const holders = new Set<AbortSignal>();
    const hold = async ({ signal }: HeldLock) => {
      assert.ok(
        [...holders].every(({ aborted }) => aborted),
        'two lock holders',
      );
      holders.add(signal);
      await time.sleep(100);
      holders.delete(signal);
    };
    const results = await Promise.allSettled([client.lock(key, hold), client.lock(key, hold)]);
    const errors = results.flatMap((result) => (result.status === 'rejected' ? result.reason : []));
    // One caller's failed request must not hide the other's failed assertion.
    if (errors.length > 0)
      throw errors.find((error) => error instanceof assert.AssertionError) ?? errors[0];
  },

  async lead({ client, time, key }) {
    let wasLeading = false;
    await client.lead(key, async (signal) => {
      await time.sleep(leadMs);
      wasLeading = !signal.aborted;
    });
    assert.ok(wasLeading, 'leadership lasts');
  },

  async claim({ client, time, key, id, failedIds }) {
    let first = await client.claim(key, () => id);
    // A failed run may hold the claim until its lease expires.
    while (!first.done && failedIds.length > 0) {
      await time.sleep(500);
      first = await client.claim(key, () => id);
    }
    assert.ok(first.done, 'the claim completes');
    assert.deepEqual(await client.claim(key, () => 'duplicate'), first);
  },

  async runOnce({ client, key, id }) {
    await client.runOnce(key, () => id);
    assert.equal((await client.runOnce(key, () => id)).ran, false);
    assert.equal((await client.runOnce(id, () => id)).ran, true);
  },
};

function assertOneOf(value: unknown, expected: readonly unknown[]): void {
  assert.ok(
    expected.includes(value),
    `read ${value} instead of ${expected.map(String).join(' or ')}`,
  );
}
