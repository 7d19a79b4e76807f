/** Adapter behaviour that memory stores cannot show: races, earlier releases' keys and outages. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv, type KeyvStoreAdapter } from 'keyv-5';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { keyvStore, migrateKeyvKeys } from '../../../../src/client/adapters/keyv.ts';
import { watchStorage } from '../../../../src/client/adapters/unstorage-watch.ts';
import type { QuorateClient } from '../../../../src/client/index.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

describe('a request that changes its session', () => {
  const cookie = { originalMaxAge: 60_000 };
  const userOf = async (id: string): Promise<unknown> =>
    JSON.parse((await client.get(`session:${id}`)) ?? '{}').user;

  async function begin(id: string) {
    await client.put(`session:${id}`, JSON.stringify({ cookie, user: 'ada' }));
    const store: session.Store = sessionStore(session, client);
    const loaded = (await promisify(store.load).call(store, id)) ?? assert.fail('not loaded');
    const save = (user: string): Promise<void> =>
      promisify(store.set)(id, Object.assign(loaded, { user }));
    return { save, otherProcess: sessionStore(session, client) };
  }

  it('does not undo a logout in another process', async () => {
    const { save, otherProcess } = await begin('logout');
    await Promise.all([save('during'), promisify(otherProcess.destroy)('logout')]);
    await save('after');
    assert.equal(await userOf('logout'), undefined);
  });

  it('does not undo a logout that regenerates the session', async () => {
    const { save, otherProcess } = await begin('regenerated');
    const store = Object.assign(otherProcess, { generate: () => undefined });
    await promisify(store.regenerate).call(store, { sessionID: 'regenerated' } as never);
    await save('after');
    assert.equal(await userOf('regenerated'), undefined);
  });

  it('does not undo a logout during its first save', async () => {
    const { set, destroy } = sessionStore(session, client);
    const created = { cookie, req: {}, user: 'ada' };
    set('new', created);
    destroy('new');
    await promisify(set)('new', created);
    assert.equal(await userOf('new'), undefined);
  });

  it('does not revive a session that another service ended with expire()', async () => {
    const { save } = await begin('revoked');
    await client.expire('session:revoked', 1);
    while ((await client.get('session:revoked')) !== undefined);
    await save('after');
    assert.equal(await userOf('revoked'), undefined);
  });

  it('does not extend an ended session that a node with a slow clock still returns', async (test) => {
    const { save, otherProcess } = await begin('skewed');
    const { value, version } = await client.getEntry('session:skewed');
    await client.expire('session:skewed', 1);
    const ended = await client.getEntry('session:skewed');
    test.mock.method(ClientKeyView.prototype, 'getEntry', async () => ({ ...ended, value }));
    const expected: string[] = [];
    const conflict = async (_key: string, _value: string, options: { ifVersion: string }) => {
      expected.push(options.ifVersion);
      return { applied: false, current: { ...ended, value } };
    };
    test.mock.method(ClientKeyView.prototype, 'put', conflict);
    await save('after');
    await promisify(otherProcess.touch)('skewed', { cookie });
    // The only write expects the loaded version, which the end of the session has replaced.
    assert.deepEqual(expected, [version]);
  });

  it('saves a session that expired meanwhile', async () => {
    const { save } = await begin('expired');
    await client.put('session:expired', '{}', { ttlMs: 100 });
    while ((await client.get('session:expired')) !== undefined);
    await save('bob');
    assert.equal(await userOf('expired'), 'bob');
  });

  it('succeeds among concurrent touches and saves', async () => {
    const { save, otherProcess } = await begin('busy');
    const touch = promisify(otherProcess.touch);
    await Promise.all([touch('busy', { cookie }), save('bob'), touch('busy', { cookie })]);
    assert.equal(await userOf('busy'), 'bob');
    await Promise.all(Array.from({ length: 60 }, () => save('eve')));
    await Promise.all(Array.from({ length: 60 }, () => save('eve')));
    assert.equal(await userOf('busy'), 'eve');
  });
});

describe('a session that the 0.1.0 adapter kept alive without updating its cookie', () => {
  const dayMs = 86_400_000;

  async function load(id: string, expiresInMs: number) {
    const cookie = { originalMaxAge: dayMs, expires: new Date(Date.now() + expiresInMs) };
    await client.put(`session:${id}`, JSON.stringify({ cookie, user: 'ada' }), { ttlMs: dayMs });
    const store = sessionStore(session, client);
    const loaded = (await promisify(store.get)(id)) as session.SessionData;
    return { store, loaded };
  }

  async function assertLivesForADay(id: string): Promise<void> {
    const { value, expireTimeMs = 0 } = await client.getEntry<string>(`session:${id}`);
    assert.equal(JSON.parse(value ?? '{}').user, 'ada');
    assert.ok(Math.abs(expireTimeMs - Date.now() - dayMs) < 60_000);
  }

  for (const expiresInMs of [-60_000, 60_000]) {
    it(`keeps its lifetime if the cookie says ${expiresInMs} ms`, async () => {
      for (const method of ['set', 'touch'] as const) {
        const { store, loaded } = await load('touched', expiresInMs);
        await promisify(store[method])('touched', loaded);
        await assertLivesForADay('touched');
      }
    });
  }

  it('can be copied from all() and saved with its real expiry time', async () => {
    const { store } = await load('listed', -60_000);
    const all = (await promisify(store.all)()) as Record<string, session.SessionData>;
    await promisify(store.set)('copy', all['listed'] ?? assert.fail('not listed'));
    await assertLivesForADay('copy');
  });

  it('still ends when the application expires its cookie', async () => {
    const { store, loaded } = await load('ended', -60_000);
    loaded.cookie.expires = new Date(0);
    await promisify(store.set)('ended', loaded);
    assert.equal(await client.get('session:ended'), undefined);
  });
});

it('a rate limit stops at zero under concurrent decrements and keeps its window', async () => {
  const store = rateLimitStore(client, 'limit:');
  const first = await store.increment('a');
  await Promise.all([1, 2, 3, 4].map(() => store.decrement('a')));
  assert.deepEqual(await store.increment('a'), first);
});

describe('a rate limit counter that a put wrote', () => {
  it('gets the window if it has no TTL', async () => {
    await client.put('limit:unblocked', 0);
    const { totalHits, resetTime } = await rateLimitStore(client, 'limit:').increment('unblocked');
    const { expireTimeMs = 0, writeTimeMs = 0 } = await client.getEntry('limit:unblocked');
    assert.deepEqual([totalHits, Math.round((expireTimeMs - writeTimeMs) / 10_000)], [1, 6]);
    assert.ok(Math.abs(Number(resetTime) - expireTimeMs) < 10_000);
  });

  it('can be read and decremented as a JSON number or as bytes', async () => {
    for (const count of [9, Buffer.from('9')]) {
      await client.put('limit:number', count, { ttlMs: 60_000 });
      const store = rateLimitStore(client, 'limit:');
      await store.decrement('number');
      assert.equal((await store.get('number'))?.totalHits, 8);
    }
  });

  it('keeps a longer TTL', async () => {
    await client.put('limit:banned', 99, { ttlMs: 3_600_000 });
    await rateLimitStore(client, 'limit:').increment('banned');
    assert.ok(Number(await client.ttl('limit:banned')) > 3_000_000);
  });

  it('still counts if expire fails', async (test) => {
    test.mock.method(ClientKeyView.prototype, 'expire', () => Promise.reject(new Error()));
    await client.put('limit:endless', 0);
    const hits = await rateLimitStore(client, 'limit:').increment('endless');
    assert.deepEqual(hits, { totalHits: 1, resetTime: undefined });
  });
});

describe('Keyv', () => {
  it('rejects clear() on a store that two namespaces share', async (test) => {
    const warn = test.mock.method(process, 'emitWarning', () => undefined);
    const options = { store: keyvStore(client), throwOnErrors: true };
    const both = ['a', 'b'].map((namespace) => new Keyv({ ...options, namespace }));
    for (const keyv of both) await keyv.set('k', keyv.namespace);
    for (const keyv of both) await assert.rejects(keyv.clear(), /once for each Keyv/);
    for (const keyv of both) assert.equal(await keyv.get('k'), keyv.namespace);
    assert.equal(warn.mock.callCount(), 1);
  });

  it('reads, replaces, deletes and clears unprefixed keys of earlier releases', async () => {
    const open = (): Keyv =>
      new Keyv({ store: keyvStore(client), namespace: 'old', useKeyPrefix: false });
    const keys = ['kept', 'replaced', 'deleted'];
    for (const key of keys) await client.put(key, '{"value":1}');
    await migrateKeyvKeys(client, keys, 'old');
    const keyv = open();
    await keyv.set('replaced', 2);
    assert.equal(await keyv.delete('deleted'), true);
    assert.deepEqual(await keyv.getMany(keys), [1, 2, undefined]);
    await keyv.clear();
    await open().clear();
    assert.deepEqual(await open().hasMany(keys), [false, false, false]);
  });
});

it('unstorage reports the changes that a restarted watch missed', async () => {
  const put = (key: string, version: string) => ({ type: 'put', key: Buffer.from(key), version });
  async function* watch(): AsyncIterable<object> {
    yield* [put('s:same', '1'), put('s:changed', '1'), put('s:gone', '1'), { type: 'current' }];
    yield* [{ type: 'restart' }, put('s:same', '1'), put('s:changed', '2'), { type: 'current' }];
  }
  const events: string[] = [];
  const stop = await watchStorage(
    { client: { watch } as Pick<QuorateClient, 'watch'> },
    's:',
    (event, key) => events.push(`${event} ${key}`),
  );
  await stop();
  assert.deepEqual(events, ['update changed', 'remove gone']);
});

describe('a Keyv store', () => {
  it("has Keyv's adapter type", () => {
    const store: KeyvStoreAdapter = keyvStore(client);
    assert.equal(store.on('error', assert.ifError), store);
  });
});
