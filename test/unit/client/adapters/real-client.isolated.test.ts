/** Every adapter accepts an unchanged client, and refuses anything else before it sends a call. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { createRequire } from 'node:module';
import { after, before, describe, it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { keyvStore, migrateKeyvKeys } from '../../../../src/client/adapters/keyv.ts';
import { runCoordinator } from '../../../../src/client/adapters/node-cron.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import { QuorateClient, text } from '../../../../src/client/index.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { Calls } from '../../../../src/client/routing/calls.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

const modules = {
  QuorateClient,
  sessionStore,
  rateLimitStore,
  keyvStore,
  migrateKeyvKeys,
  unstorageDriver,
  runCoordinator,
};
type Library = typeof modules;
type Call = () => Promise<unknown>;

const requireBuilt = (path: string): object =>
  createRequire(import.meta.url)(`../../../../cjs/src/client/${path}.js`);
const entries = ['express-session', 'express-rate-limit', 'keyv', 'unstorage', 'node-cron'];
const commonJs: Library = Object.assign(
  {},
  requireBuilt('index'),
  ...entries.map((name) => requireBuilt(`adapters/${name}`)),
);

/** Creates each adapter, and returns a call of each of its methods. */
const adapters: Record<string, (client: QuorateClient, library: Library) => readonly Call[]> = {
  'express-session': (client, { sessionStore }) => {
    const store = sessionStore(session, client);
    return [
      () => promisify(store.set)('a', { cookie: {} }),
      () => promisify(store.touch)('a', { cookie: {} }),
      () => promisify(store.get)('a'),
      () => promisify(store.destroy)('a'),
      ...[store.all, store.length, store.clear].map((method) => promisify(method)),
    ];
  },
  'express-rate-limit': (client, { rateLimitStore }) => {
    const { increment, get, decrement, resetKey, resetAll } = rateLimitStore(client, 'limit:');
    return [...[increment, get, decrement, resetKey].map((call) => () => call('a')), resetAll];
  },
  Keyv: (client, { keyvStore }) => {
    const store = Object.assign(keyvStore(client), { namespace: 'n' });
    return [
      () => store.set('n:a', 1),
      ...[store.get, store.has, store.delete].map((call) => () => call('n:a')),
      ...[store.getMany, store.deleteMany].map((call) => () => call(['n:a'])),
      () => Array.fromAsync(store.iterator('n')),
      store.clear,
    ];
  },
  unstorage: (client, { unstorageDriver }) => {
    const driver = unstorageDriver(client, 'storage:');
    const { hasItem, getItem, getItemRaw, getMeta, removeItem, getKeys, clear } = driver;
    return [
      ...[driver.setItem, driver.setItemRaw].map((call) => () => call('a', 1)),
      ...[hasItem, getItem, getItemRaw, getMeta, removeItem].map((call) => () => call('a')),
      () => driver.getItems([{ key: 'a' }]),
      async () => (await driver.watch(() => undefined))(),
      getKeys,
      clear,
    ];
  },
  'node-cron': (client, { runCoordinator }) => {
    const { shouldRun } = runCoordinator(client);
    return [() => shouldRun('a')];
  },
  migrateKeyvKeys: (client, { migrateKeyvKeys }) => [() => migrateKeyvKeys(client, ['a'], 'old')],
};

class Subclass extends (QuorateClient as unknown as new () => object) {}

/** Objects that stand in for a client. */
const substitutes: Record<string, (client: QuorateClient) => unknown> = {
  'a wrapper object': (client) =>
    Object.fromEntries(
      Object.getOwnPropertyNames(QuorateClient.prototype).map((name) => [
        name,
        Reflect.get(client, name).bind(client),
      ]),
    ),
  'a Proxy': (client) => new Proxy(client, {}),
  'an object that inherits from a client': (client) => Object.create(client),
  'a fake': () => ({ get: async () => undefined, put: async () => ({}) }),
  'a view': (client) => client.view(text, { prefix: 'tenant:' }),
  'an instance of a subclass': () => Reflect.construct(Subclass, [{ clock: {} }, {}]),
  'a promise of a client': (client) => Promise.resolve(client),
  undefined: () => undefined,
};

/** Changes of a client, each with the cause that the refusal names. */
const changes: Record<string, readonly [RegExp, (client: object, test: TestContext) => unknown]> = {
  'its own put': [/put\(\) was replaced/, (client) => Object.assign(client, { put: assert.fail })],
  'its own view': [/view\(\) was/, (client) => Object.assign(client, { view: assert.fail })],
  'a replaced method of the prototype': [
    /get\(\) was replaced/,
    (_, test) => test.mock.method(QuorateClient.prototype, 'get', assert.fail),
  ],
  'the prototype of a subclass': [
    /subclass/,
    (client) => Object.setPrototypeOf(client, Subclass.prototype),
  ],
};

const refusal = {
  code: 'CONFIGURATION',
  details: { mayHaveApplied: false },
  message: /unchanged QuorateClient.*prefix for each tenant.*tracing events.*quorate\/testing/,
};

let cluster: TestCluster;
const connect = () => cluster.connect({ timeoutMs: 10_000 });

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
});
after(() => cluster.stop());

/** Keyv stores also warn of a refusal. @returns the number of calls that were sent since. */
function countSent(test: TestContext): () => number {
  test.mock.method(process, 'emitWarning', () => undefined);
  const spies = (['make', 'follow'] as const).map((name) =>
    test.mock.method(Calls.prototype, name),
  );
  return () => spies.reduce((sum, { mock }) => sum + mock.callCount(), 0);
}

for (const [adapter, create] of Object.entries(adapters)) {
  /** A migration has no store object, so it refuses its call. */
  const assertNotCreated = async (client: unknown, expected: object, library = modules) => {
    const calls = () => create(client as QuorateClient, library);
    if (adapter === 'migrateKeyvKeys') await assert.rejects(calls()[0] ?? assert.fail(), expected);
    else assert.throws(calls, expected);
  };

  describe(adapter, () => {
    it('accepts a client of quorate/testing, also with added members', async () => {
      const client = Object.assign(await connect(), { onShutdown: () => undefined });
      for (const call of create(client, modules)) await assert.doesNotReject(call);
    });

    for (const [name, ofClient, ofAdapter] of [
      ['a CommonJS client in an ES module adapter', commonJs, modules],
      ['an ES module client in a CommonJS adapter', modules, commonJs],
    ] as const) {
      it(`accepts ${name}, until its prototype changes`, async (test) => {
        assert.notEqual(ofClient.QuorateClient, ofAdapter.QuorateClient);
        const options = { timeoutMs: 10_000 };
        await using client = await ofClient.QuorateClient.connect(
          cluster.connectionString,
          options,
        );
        for (const call of create(client, ofAdapter)) await assert.doesNotReject(call);
        test.mock.method(ofClient.QuorateClient.prototype, 'put');
        await assertNotCreated(client, refusal, ofAdapter);
      });
    }

    for (const [kind, substitute] of Object.entries(substitutes)) {
      it(`refuses ${kind}`, async () => assertNotCreated(substitute(await connect()), refusal));
    }

    for (const [kind, [cause, change]] of Object.entries(changes)) {
      it(`refuses a client with ${kind}, before or after the store is created`, async (test) => {
        const client = await connect();
        const calls = create(client, modules);
        const sent = countSent(test);
        change(client, test);
        await assertNotCreated(client, { message: cause });
        for (const call of calls) await assert.rejects(call(), refusal);
        assert.equal(sent(), 0);
      });
    }

    it('refuses a client that was connected after its prototype had changed', async (test) => {
      test.mock.method(QuorateClient.prototype, 'put');
      await assertNotCreated(await connect(), refusal);
    });
  });
}

it('names each method of the client that is replaced', async (test) => {
  const client = await connect();
  const names = Object.getOwnPropertyNames(QuorateClient.prototype);
  for (const name of names.filter((name) => name !== 'constructor')) {
    const { mock } = test.mock.method(client, name as 'get');
    assert.throws(() => keyvStore(client), {
      message: new RegExp(`its ${name}\\(\\) was replaced`),
    });
    mock.restore();
  }
  assert.equal(await keyvStore(client).get('absent'), undefined);
});

describe('a method that is replaced while calls wait', () => {
  const outcomes = (calls: readonly Promise<unknown>[]) =>
    Promise.all(calls.map((call) => call.catch(({ code }) => code)));

  it('receives none of them', async (test) => {
    const client = await connect();
    const driver = unstorageDriver(client, 'waiting:');
    const calls = [...[1, 2, 3].map((value) => driver.setItem('a', value)), driver.getItem('a')];
    const { mock } = test.mock.method(client, 'put');
    assert.deepEqual(await outcomes(calls), [undefined, ...Array(3).fill('CONFIGURATION')]);
    assert.deepEqual([mock.callCount(), await client.get('waiting:a')], [0, 1]);
  });

  it("is not bypassed by a tenant's calls, even if it is restored before their turn", async (test) => {
    const client = await connect();
    const driver = unstorageDriver(client, 'tenant:');
    const earlier = [1, 2].map((value) => driver.setItem('a', value));
    const tenant = new AsyncLocalStorage<string>();
    const put = client.put.bind(client);
    const { mock } = test.mock.method(client, 'put', (key: string, value: number) =>
      put(tenant.getStore() + key, value),
    );
    const calls = tenant.run('ada/', () =>
      outcomes([driver.setItem('a', 3), driver.removeItem('a'), driver.getItem('a')]),
    );
    mock.restore();
    assert.deepEqual(await calls, Array(3).fill('CONFIGURATION'));
    await Promise.all(earlier);
    assert.deepEqual([await driver.getItem('a'), await client.get('ada/tenant:a')], [2, undefined]);
  });

  it('fails a clear that has begun as possibly applied', async (test) => {
    const client = await connect();
    const store = keyvStore(client);
    await store.set('a', 1);
    test.mock.method(process, 'emitWarning', () => undefined);
    test.mock.method(ClientKeyView.prototype, 'clear', async () => test.mock.method(client, 'put'));
    await assert.rejects(store.clear(), { code: 'CONFIGURATION', mayHaveApplied: true });
  });
});
