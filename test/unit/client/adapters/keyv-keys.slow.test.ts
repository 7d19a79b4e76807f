/** The keys that a Keyv store uses, beside other programs' keys and with limited permissions. */
import assert from 'node:assert/strict';
import { after, before, it, mock, type TestContext } from 'node:test';
import { Keyv } from 'keyv-5';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { type QuorateClient, QuorateError } from '../../../../src/client/index.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { TestCluster } from '../../../../src/testing/index.ts';
import { Keyv6 } from '../../../support/client/keyv-suite.ts';

const warnings = mock.method(process, 'emitWarning', () => undefined).mock;
const countWarnings = (text: string) =>
  warnings.calls.filter((call) => String(call.arguments[0]).includes(text)).length;

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

const layouts = [
  [Keyv, { namespace: '' }, 'keyv##unprefixed:'],
  [Keyv, { namespace: 'cache', useKeyPrefix: false }, 'cache:#unprefixed:'],
  [Keyv6, {}, 'keyv##unprefixed:'],
  [Keyv6, { namespace: 'cache' }, 'keyv##unprefixed:cache::'],
] as const;

for (const [Host, options, prefix] of layouts) {
  it(`Keyv ${Host === Keyv ? 5 : 6} stays under ${prefix}`, async () => {
    const keyv = new Host({ ...options, store: keyvStore(client), throwOnErrors: true });
    const keys = ['user:1', 'lock:job'];
    await client.put('user:1', '{"value":"resembles an entry"}');
    await client.lock('job', { ttlMs: 600_000 }, async () => {
      const foreign = await client.getMany(keys);
      assert.deepEqual(await keyv.getMany(keys), [undefined, undefined]);
      for (const key of keys) {
        assert.equal(await keyv.delete(key), false);
        await keyv.set(key, 1);
        assert.equal(await client.get(prefix + key), '{"value":1}');
      }
      await keyv.clear();
      assert.deepEqual(await keyv.hasMany(keys), [false, false]);
      await keyv.deleteMany(keys);
      assert.deepEqual(await client.getMany(keys), foreign);
    });
    assert.equal(countWarnings('keyvStore()'), 0);
  });
}

it('reads but never changes the bare key if the prefixed one is too long', async () => {
  const store = keyvStore(client);
  const key = 'x'.repeat(1_024);
  await client.put(key, 'old');
  for (const write of [store.set(key, 1), store.delete(key), store.deleteMany([key])])
    await assert.rejects(write, { code: 'INVALID_KEY' });
  assert.deepEqual(await store.getMany([key, 'user:1']), ['old', undefined]);
  assert.equal(await client.get(key), 'old');
  assert.equal(countWarnings('refusing writes'), 1);
});

/** Lets the client read and write only under the given prefixes until the test ends. */
function restrictedClient(test: TestContext, read: string, write: string): QuorateClient {
  for (const name of ['get', 'list', 'put', 'delete'] as const) {
    const method = ClientKeyView.prototype[name];
    const allowed = ['put', 'delete'].includes(name) ? write : read;
    function restricted(this: unknown, key: string | { prefix: string }, ...rest: unknown[]) {
      if ((typeof key === 'string' ? key : key.prefix).startsWith(allowed))
        return Reflect.apply(method, this, [key, ...rest]);
      return Promise.reject(new QuorateError('PERMISSION_DENIED', { mayHaveApplied: false }));
    }
    test.mock.method(ClientKeyView.prototype, name, restricted);
  }
  return client;
}

it('serves a Keyv 6 namespace to a user who may use only its prefix', async (test) => {
  const restricted = restrictedClient(test, 'keyv#', 'keyv#');
  const open = () => new Keyv6({ store: keyvStore(restricted), namespace: 'app' });
  const keyv = open();
  await keyv.set('a', 1);
  assert.equal(await keyv.get('a'), 1);
  await open().clear();
  assert.equal(await keyv.get('a'), undefined);
});

it('reads but never changes the bare keys if the prefix is not permitted', async (test) => {
  await client.put('app::old', '{"value":1}');
  const keyv = new Keyv6({
    store: keyvStore(restrictedClient(test, 'app:', 'app:')),
    namespace: 'app',
  });
  for (const write of [() => keyv.set('old', 2), () => keyv.delete('old'), () => keyv.clear()])
    await assert.rejects(write, { code: 'PERMISSION_DENIED' });
  const entries = [];
  for await (const entry of keyv.iterator?.(undefined) ?? []) entries.push(entry);
  assert.deepEqual([await keyv.get('old'), entries], [1, [['old', 1]]]);
});

it('fails the clear of a namespace that the user may not read', async (test) => {
  const keyv = new Keyv6({ store: keyvStore(restrictedClient(test, 'x', 'x')), namespace: 'app' });
  await assert.rejects(keyv.clear(), { code: 'PERMISSION_DENIED' });
});

it('neither iterates over nor clears the unused bare keys of a Keyv 6 namespace', async () => {
  const keyv = new Keyv6({ store: keyvStore(client), namespace: 'shop' });
  await client.put('shop::a', '{"value":"old"}');
  await client.put('shop::foreign', 'not JSON');
  await keyv.set('a', 'new');
  const entries = [];
  for await (const entry of keyv.iterator?.(undefined) ?? []) entries.push(entry);
  assert.deepEqual(entries, [['a', 'new']]);
  await keyv.clear();
  assert.equal(await client.get('shop::foreign'), 'not JSON');
});

it('does not use the bare key if the prefix is read-only', async (test) => {
  const store = keyvStore(restrictedClient(test, '', 'app:'));
  await client.put('app:a', 'foreign');
  await assert.rejects(store.set('app:a', 1), { code: 'PERMISSION_DENIED' });
  assert.deepEqual([await store.get('app:a'), await client.get('app:a')], [undefined, 'foreign']);
});

it('iterates over a namespace after a nested one was cleared', async () => {
  const open = (namespace: string) =>
    new Keyv({ namespace, useKeyPrefix: false, store: keyvStore(client) });
  const [outer, inner] = [open('outer'), open('outer:inner')];
  await Promise.all([outer.set('outer-key', 1), inner.set('key', 2)]);
  await inner.clear();
  const values = [];
  for await (const [, value] of outer.iterator?.(undefined) ?? []) values.push(value);
  assert.deepEqual(values, [1]);
});
