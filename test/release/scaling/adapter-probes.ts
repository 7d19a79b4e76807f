/** The adapters, with many calls at once, so that their queues grow. */
import assert from 'node:assert/strict';
import { promisify } from 'node:util';
import session from 'express-session';
import { times } from '../limits/dataset.ts';
import { assertEach, documentOf, keysOf, loadKeys, repeat, tally } from './inputs.ts';
import { type ClientScope, clientProbe, type Suite } from './probe.ts';

const keys = { dimension: 'keys', usual: 100 } as const;
const oneKey = { dimension: 'waiters', usual: 2_000 } as const;
const large = { dimension: 'value bytes', usual: 80_000 } as const;
const hourMs = 3_600_000;
const cookie = { originalMaxAge: hourMs, maxAge: hourMs };

function sessionsOf({ library, client, prefix }: ClientScope) {
  const store = library.sessionStore(session, client, { prefix });
  const call = (method: keyof typeof store, ...args: unknown[]) =>
    promisify(store[method] as (...args: unknown[]) => void).apply(store, args as []);
  return call as (method: keyof typeof store, ...args: unknown[]) => Promise<never>;
}

function limiterOf({ library, client, prefix }: ClientScope) {
  const store = library.rateLimitStore(client, prefix);
  store.init({ windowMs: hourMs });
  return store;
}

function keyvOf({ library, client, prefix }: ClientScope) {
  return Object.assign(library.keyvStore(client), { namespace: prefix.slice(0, -1) });
}

const sessionProbes = [
  clientProbe('sessionStore', keys, async (scope) => {
    const call = sessionsOf(scope);
    await assertEach(scope, 'ada', async (id) => {
      await call('set', id, { cookie, user: 'ada' });
      const loaded: { user: string } = await call('get', id);
      await call('touch', id, loaded);
      return loaded.user;
    });
    assert.equal(Object.keys(await call('all')).length, scope.size);
    await Promise.all(keysOf(scope).map((id, index) => index % 2 && call('destroy', id)));
    await call('clear');
    assert.equal(await call('length'), 0);
  }),
  clientProbe('sessionStore (one session)', { ...oneKey, usual: 1_000 }, async (scope) => {
    const call = sessionsOf(scope);
    await call('set', 'id', { cookie });
    const visit = async (index: number) => {
      const loaded: object = await call('get', 'id');
      await call(index % 2 ? 'touch' : 'set', 'id', Object.assign(loaded, { user: 'ada' }));
    };
    await Promise.all(times(scope.size, visit));
    assert.match(JSON.stringify(await call('get', 'id')), /ada/);
  }),
  clientProbe('sessionStore', large, async (scope) => {
    const call = sessionsOf(scope);
    await call('set', 'id', { cookie, cart: documentOf(scope.size), visits: 0 });
    await repeat(5, async (visits) => {
      const loaded: { visits: number } = await call('get', 'id');
      assert.equal(loaded.visits++, visits);
      await call('set', 'id', loaded);
      await call('touch', 'id', loaded);
    });
  }),
];

const limiterProbes = [
  clientProbe('rateLimitStore', keys, async (scope) => {
    const store = limiterOf(scope);
    await assertEach(scope, 1, async (key) => {
      await Promise.all([store.increment(key), store.increment(key)]);
      await store.decrement(key);
      return (await store.get(key))?.totalHits;
    });
    await store.resetAll();
    await assertEach(scope, undefined, (key) => store.resetKey(key).then(() => store.get(key)));
  }),
  clientProbe('rateLimitStore (one caller)', oneKey, async (scope) => {
    const store = limiterOf(scope);
    await Promise.all(times(scope.size, () => store.increment('ada')));
    assert.equal((await store.get('ada'))?.totalHits, scope.size);
  }),
];

const cacheProbes = [
  clientProbe('keyvStore', keys, async (scope) => {
    const [store, all] = [keyvOf(scope), keysOf(scope)];
    await assertEach(scope, true, (key) => store.set(key, key).then(() => store.has(key)));
    assert.deepEqual(await store.getMany(all), all);
    assert.equal(await tally(store.iterator(store.namespace)), scope.size);
    assert.equal(await store.deleteMany(all.filter((_key, index) => index % 2 === 0)), true);
    await store.clear();
    await assertEach(scope, undefined, (key) => store.get(key));
  }),
  clientProbe('keyvStore (one key)', oneKey, async (scope) => {
    const [store, key] = [keyvOf(scope), `${scope.prefix}hot`];
    const calls = [() => store.get(key), () => store.delete(key), () => store.set(key, 'v')];
    await Promise.all(times(scope.size, () => calls.map((call) => call())).flat());
    assert.equal(await store.get(key), 'v');
  }),
  clientProbe('keyvStore (clears among writes)', { ...keys, usual: 200 }, async (scope) => {
    const store = keyvOf(scope);
    const setAndClear = (key: string, index: number) =>
      Promise.all([store.set(key, key), index % 10 === 0 && store.clear()]);
    await Promise.all(keysOf(scope).map(setAndClear));
    await store.clear();
    assert.equal(await tally(store.iterator(store.namespace)), 0);
  }),
  clientProbe('migrateKeyvKeys', { ...keys, usual: 40, prepare: loadKeys }, async (scope) => {
    const { library, client, size } = scope;
    assert.equal(await library.migrateKeyvKeys(client, keysOf(scope)), size);
  }),
  clientProbe('unstorageDriver', keys, async (scope) => {
    const driver = scope.library.unstorageDriver(scope.client, scope.prefix);
    const unwatch = await driver.watch(() => undefined);
    await assertEach(scope, 'v', (key) => driver.setItem(key, 'v').then(() => driver.getItem(key)));
    const items = await driver.getItems((await driver.getKeys()).map((key) => ({ key })));
    assert.equal(items.length, scope.size);
    await assertEach(scope, 'raw', async (key) => {
      await Promise.all([driver.removeItem(key), driver.setItemRaw(key, 'raw')]);
      return (await driver.getMeta(key)) && driver.getItemRaw(key);
    });
    await driver.clear();
    await assertEach(scope, false, (key) => driver.hasItem(key));
    await unwatch();
  }),
  clientProbe('unstorageDriver (a clear for each key)', { ...keys, usual: 25 }, async (scope) => {
    const driver = scope.library.unstorageDriver(scope.client, scope.prefix);
    await assertEach(scope, false, async (key) => {
      await Promise.all([driver.setItem(`${key}:item`, 'v'), driver.clear(`${key}:`)]);
      return driver.hasItem(`${key}:item`);
    });
  }),
];

export const adapterSuite: Suite = {
  grow: (stage) => stage.start(),
  probes: [
    ...sessionProbes,
    ...limiterProbes,
    ...cacheProbes,
    clientProbe('runCoordinator', keys, ({ library, client, ...input }) => {
      const coordinator = library.runCoordinator(client);
      return assertEach(input, true, (key) => coordinator.shouldRun(key));
    }),
  ],
};
