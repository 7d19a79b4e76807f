/** Conditional writes and recipes of `quorate/client` against real nodes. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { json, type QuorateClient, text } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

for (const pipelining of [true, false]) {
  describe(`conditional writes ${pipelining ? 'in a pipeline' : 'one by one'}`, () => {
    let cluster: TestCluster;
    let client: QuorateClient;

    before(async () => {
      cluster = await TestCluster.start();
      client = await cluster.connect({ timeoutMs: 30_000, pipelining });
    });

    after(() => cluster.stop());

    it('create a key once and return the current value on a conflict', async () => {
      const first = await client.put('seat', 'Ada', { ifAbsent: true });
      assert.ok(first.applied && first.version !== '');
      const second = await client.put('seat', 'Bob', { ifAbsent: true });
      assert.equal(second.applied, false);
      assert.equal(second.current?.value, 'Ada');
      assert.equal(second.current?.version, first.version);
    });

    it('replace and delete only the version that was read', async () => {
      const { version } = await client.put('cart', { items: 1 });
      const changed = await client.put('cart', { items: 2 }, { ifVersion: version });
      assert.ok(changed.applied && changed.version > version);
      const late = await client.delete('cart', { ifVersion: version });
      assert.deepEqual([late.applied, late.current?.value], [false, { items: 2 }]);
      const gone = await client.delete('cart', { ifVersion: changed.version });
      assert.equal(gone.applied, true);
      const absent = await client.delete('cart', { ifPresent: true });
      assert.deepEqual([absent.applied, absent.current?.value], [false, undefined]);
      assert.equal((await client.put('cart', {}, { ifAbsent: true })).applied, true);
    });

    it('use the value type of a view', async () => {
      const names = client.view(text, { prefix: 'name:' });
      await names.put('1', 'Ada', { ifAbsent: true });
      const outcome = await names.put('1', 'Bob', { ifAbsent: true });
      const found: string | undefined = outcome.current?.value;
      assert.equal(found, 'Ada');
    });

    it('lose no concurrent updates', async () => {
      const counts = client.view(json<{ count: number }>());
      const add = () =>
        counts.update('count', (found = { count: 0 }) => ({ count: found.count + 1 }));
      const updates = await Promise.all(Array.from({ length: 8 }, add));
      assert.equal(new Set(updates.map(({ value }) => value.count)).size, 8);
      assert.deepEqual(await client.get('count'), { count: 8 });
    });

    it('store nothing when the update function throws', async () => {
      const change = () => {
        throw new RangeError('too many');
      };
      await assert.rejects(client.update('seat', change), RangeError);
      assert.equal(await client.get('seat'), 'Ada');
    });

    it('increment counters', async () => {
      const sums = await Promise.all(Array.from({ length: 20 }, () => client.increment('hits')));
      assert.equal(new Set(sums.map(({ value }) => value)).size, 20);
      const { value, expireTimeMs } = await client.increment('hits', -5, { ttlMs: 60_000 });
      assert.deepEqual([value, expireTimeMs], [15, undefined]);
      assert.equal(await client.get('hits'), '15');
      const limit = await client.increment('limit', 1, { ttlMs: 60_000 });
      const next = await client.increment('limit', 1, { ttlMs: 600_000 });
      assert.ok(limit.expireTimeMs !== undefined);
      assert.equal(next.expireTimeMs, limit.expireTimeMs);
      await assert.rejects(client.increment('seat'), { code: 'NOT_A_NUMBER' });
    });

    it('return a bigint for a counter beyond the safe integer range', async () => {
      await client.put('large', String(Number.MAX_SAFE_INTEGER));
      assert.equal((await client.increment('large')).value, 2n ** 53n);
      await assert.rejects(client.increment('large', 0.5), { code: 'INVALID_ARGUMENT' });
    });

    it('support locks, leader election, idempotency keys and run-once jobs', async () => {
      const runs = await Promise.all([1, 2, 3].map((each) => client.runOnce('mail', () => each)));
      assert.equal(runs.filter(({ ran }) => ran).length, 1);
      let holders = 0;
      const tokens: string[] = [];
      const turn = () =>
        client.lock('report', { ttlMs: 5_000 }, async ({ token }) => {
          assert.equal(++holders, 1);
          tokens.push(token);
          await client.get('seat');
          holders--;
        });
      await Promise.all([turn(), turn(), turn()]);
      assert.deepEqual(tokens, tokens.toSorted());
      const order = () => client.claim('order', () => ({ order: 1 }));
      assert.deepEqual(await order(), { done: true, answer: { order: 1 } });
      assert.deepEqual(await order(), await order());
      const terms: string[] = [];
      await client.lead('billing', (_, token) => void terms.push(token));
      assert.equal(terms.length, 1);
    });
  });
}
