/** Arguments and callbacks that JavaScript allows, and that must not change or hide data silently. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, it } from 'node:test';
import { valueBytesMax } from '../../../../src/base/limits.ts';
import { QuorateClient, text } from '../../../../src/client/index.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

it('refuses a put or a delete with two conditions', async () => {
  const { version: ifVersion } = await client.put('seat', 'ada');
  await assert.rejects(
    client.put('seat', 'bob', { ifVersion, ifAbsent: true } as never),
    /not both/,
  );
  await assert.rejects(client.delete('seat', { ifVersion, ifPresent: true } as never), /not both/);
  assert.equal(await client.get('seat'), 'ada');
});

it("refuses a lock that is named like another lock's queue", async () => {
  const name = 'job#quorate-waiters';
  await assert.rejects(
    client.lock(name, () => 1),
    /reserved/,
  );
  await assert.rejects(
    client.tryLock(name, () => 1),
    /reserved/,
  );
  assert.ok((await client.runOnce(name, () => 1)).ran);
});

it('reads the keys of any iterable', async () => {
  await client.putMany(Object.entries({ a: '1', b: '2' }));
  const keys = new Set(['a', 'b']);
  assert.deepEqual(await client.getMany(keys as never), ['1', '2']);
  assert.deepEqual(await client.getMany(keys.values() as never, { consistent: true }), ['1', '2']);
  for (const other of ['ab', Buffer.from('ab'), 7, null, Promise.resolve(['a'])])
    await assert.rejects(client.getMany(other as never), { code: 'INVALID_ARGUMENT' });
});

it('returns undefined for the holes of a sparse array of keys', async () => {
  await client.put('sparse', '1');
  const keys = Object.assign(new Array<string>(3), { 1: 'sparse' });
  for (const consistent of [false, true])
    assert.deepEqual(await client.getMany(keys, { consistent }), [undefined, '1', undefined]);
  await assert.rejects(client.getMany([undefined as never]), { code: 'INVALID_KEY' });
});

it('writes to the key that a reused buffer held at the call', async () => {
  const key = Buffer.alloc(1);
  await Promise.all(['x', 'y'].map((name) => client.put(key.fill(name), name)));
  await Promise.all(['x', 'y'].map((name) => client.update(key.fill(name), (old) => old + name)));
  assert.deepEqual(await client.getMany(['x', 'y']), ['xx', 'yy']);
});

it('refuses a built-in object in place of options', async () => {
  for (const options of [new Date(), AbortSignal.abort(), /a/, new Map(), new URLSearchParams()])
    await assert.rejects(client.put('unwritten', '1', options as never), /must be an object/);
  assert.equal(await client.get('unwritten'), undefined);
});

it('refuses an option that belongs to another method', async () => {
  for (const options of [{ prefix: 'a:' }, { ttlMs: 1 }, { numberKeys: 'byte' }])
    await assert.rejects(cluster.connect(options as never), /unknown option/);
  const target = `quorate://${cluster.address('replica0')}?number-keys=byte`;
  await assert.rejects(QuorateClient.connect(target), /number-keys/);
  assert.throws(() => client.view(text, { ttlMs: 1 } as never), /unknown option "ttlMs"/);
  await assert.rejects(client.put('unwritten', '1', { prefix: 'a:' } as never), /"prefix"/);
  await assert.rejects(client.delete('unwritten', { ttlMs: 1 } as never), /"ttlMs"/);
});

it('refuses an argument that would have no effect', async () => {
  const explain = { explain: true } as never;
  for (const method of ['get', 'exists', 'ttl'] as const)
    await assert.rejects(client[method]('a', explain), /unknown option "explain"/);
  await assert.rejects(client.getMany(['a'], explain), /unknown option "explain"/);
  assert.throws(() => client.mirror('a', { ttlMs: 1 } as never), /unknown option "ttlMs"/);
  assert.throws(() => client.view(text).mirror({} as never), /prefix .* must be text/);
  await assert.rejects(Reflect.apply(client.lock, client, ['a', {}, () => 1, {}]), /last argument/);
  await assert.rejects(TestCluster.start(3 as never), /must be an object/);
});

it('stores the result of a claim that finishes during a shutdown', async () => {
  const closing = await cluster.connect({ timeoutMs: 10_000 });
  await closing.claim('finished', async ({ signal }) => {
    await Promise.race([once(signal, 'abort'), closing.close()]);
    return 1;
  });
  assert.deepEqual(await client.claim('finished', () => 2), { done: true, answer: 1 });
});

it('gives duplicates of a claim the error of an oversized result', async () => {
  for (const result of ['x'.repeat(valueBytesMax), 'small']) {
    const claimed = client.claim('oversized', () => result);
    await assert.rejects(claimed, { code: 'INVALID_VALUE', mayHaveApplied: true });
  }
});
