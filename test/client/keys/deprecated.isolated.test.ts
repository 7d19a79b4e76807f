/** Programs in the style of the first release. Compiling this file is part of the test. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import {
  type BasicKeyView,
  type ConsistencyLevel,
  json,
  type KeyView,
  QuorateClient,
  QuorateError,
  text,
} from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

describe('a program written for the first release', () => {
  it('is warned once that connect and view ignore ttlMs, and its keys do not expire', async (test) => {
    const warn = test.mock.method(process, 'emitWarning', () => undefined);
    const shared = { timeoutMs: 10_000, ttlMs: 60_000 };
    client.view(text, { prefix: 'quiet:' });
    assert.equal(warn.mock.callCount(), 0);
    const other = await cluster.connect(shared);
    for (const view of [other.view(text, shared), client.view(text, shared)]) {
      await view.put('kept', 'value');
      assert.equal((await view.getEntry('kept')).expireTimeMs, undefined);
    }
    const warnings = warn.mock.calls.map((call) => String(call.arguments[0]).split(',')[0]);
    assert.deepEqual(warnings, ['connect() ignores ttlMs', 'view() ignores ttlMs']);
  });

  it('is not warned of ttlMs in options that a put and a read share', async (test) => {
    const warn = test.mock.method(process, 'emitWarning', () => undefined);
    const shared = { timeoutMs: 10_000, ttlMs: 60_000 };
    await client.put('cached', 'value', shared);
    for (const read of ['get', 'getEntry', 'exists', 'ttl'] as const)
      await client[read]('cached', shared);
    await client.getMany(['cached'], shared);
    assert.equal(warn.mock.callCount(), 0);
  });

  it('is warned of each shared option that has no effect, unless its client or view has it', async (test) => {
    const warn = test.mock.method(process, 'emitWarning', () => undefined);
    const shared = { timeoutMs: 10_000, prefix: 'shop:', coordinator: 'replica0' };
    const other = await cluster.connect(shared);
    await other.view(text, shared).delete('cart', shared);
    await client.put('cart', 'bare', shared);
    await other.update('cart', (value) => `${value} key`, shared);
    const consistent = { ...shared, consistent: true };
    assert.deepEqual(await other.getMany(['cart', 'shop:cart'], consistent), [
      'bare key',
      undefined,
    ]);
    const perCall = { timeoutMs: 10_000, signal: new AbortController().signal, ttlMs: 60_000 };
    await client.view(text, perCall).delete('cart', perCall);
    assert.deepEqual(
      warn.mock.calls.map((call) => String(call.arguments[0]).split(',')[0]),
      [
        'connect() ignores prefix',
        'put() ignores prefix',
        'put() ignores coordinator',
        'update() ignores prefix',
        'get() ignores prefix',
        'view() ignores signal',
        'delete() ignores ttlMs',
      ],
    );
  });

  it('uses the client as a view of text', async () => {
    const view: KeyView<string> = client;
    await view.put('name', 'ada');
    await assert.rejects(view.clear(), { code: 'INVALID_ARGUMENT' });
    assert.equal((await client.get('name'))?.toUpperCase(), 'ADA');
    assert.equal((await client.getEntry('name')).value?.length, 3);
  });

  it('can substitute a four-method fake for a view', async () => {
    const real: BasicKeyView<string> = client.view(text);
    const fake: BasicKeyView<string> = {
      get: (key) => real.get(key),
      getEntry: (key) => real.getEntry(key),
      put: (key, value) => real.put(key, value),
      delete: (key) => real.delete(key),
    };
    await fake.put('fake', 'x');
    assert.equal(await fake.get('fake'), 'x');
  });

  it('stores through json() what JSON.stringify produces', async () => {
    class Order {
      readonly at = new Date(7);
      readonly lines = [1, undefined, () => 1, Object(2)];
      readonly total = () => 1;
    }
    const orders = client.view(json<Order>());
    await orders.put('order', new Order());
    assert.deepEqual(await orders.get('order'), JSON.parse(JSON.stringify(new Order())));
    await assert.rejects(client.put('order', new Order()), { code: 'INVALID_VALUE' });
    await assert.rejects(client.view(text).get('order'), { code: 'INVALID_VALUE' });
  });

  it('passes one options object to every method', async () => {
    const options = { timeoutMs: 9_000, ttlMs: 60_000, prefix: 'p:', hedging: false };
    const view = (await cluster.connect(options)).view(text, options);
    await view.put('a', 'x', options);
    assert.ok((await client.getEntry('p:a', options)).expireTimeMs);
    await view.delete('a', options);
    assert.equal(await view.get('a', options), undefined);
    const misspelt = { ...options, ttlms: 1 };
    await assert.rejects(view.put('a', 'x', misspelt), /unknown option "ttlms"/);
  });

  it('keeps one-byte number keys with numberKeys', async () => {
    const old = await cluster.connect({ numberKeys: 'byte' });
    await old.view(text, { prefix: 'user:' }).put(42, 'Ada');
    await old.increment(97);
    assert.deepEqual(await client.getMany(['user:*', 'a', 97]), ['Ada', '1', undefined]);
    const changes = old.watch({ key: 97, includeCurrent: true })[Symbol.asyncIterator]();
    assert.equal((await changes.next()).value.value, '1');
    await changes.return?.();
    await assert.rejects(old.get(256), { code: 'INVALID_KEY' });
  });

  it('names the error code UNORDERED_RING', () => {
    assert.equal(new QuorateError('UNORDERED_RING').retryable, false);
  });
});

describe('settings taken from the environment', () => {
  it('may be a bare address and a lower-case level', async () => {
    const options = { consistency: 'quorum' as ConsistencyLevel };
    const bare = await QuorateClient.connect(cluster.address('replica0'), options);
    try {
      await bare.increment('level:a');
      await bare.increment('level:a', 1, options);
      const view = bare.view(text, { prefix: 'level:', ...options });
      assert.equal(await view.get('a'), '2');
      assert.equal(await view.clear(options), 1);
      const two = { consistency: 'Two' as ConsistencyLevel };
      await assert.rejects(bare.get('a', two), { code: 'LEVEL_UNREACHABLE' });
    } finally {
      await bare.close();
    }
  });
});
