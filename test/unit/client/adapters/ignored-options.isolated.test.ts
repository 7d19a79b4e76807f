/** An adapter applies each setting or refuses it. The settings are those of untyped programs. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage } from 'unstorage';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { runCoordinator } from '../../../../src/client/adapters/node-cron.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import type { QuorateClient } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const untyped = (value: unknown) => value as never;

async function start(test: TestContext) {
  const cluster = await SimulatedCluster.start();
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const warn = test.mock.method(process, 'emitWarning', () => undefined);
  const warnings = () => warn.mock.calls.map((call) => String(call.arguments[0]));
  /** The key's TTL in whole minutes after a write. */
  const minutesAfter = async (write: Promise<unknown>, key: string) => {
    await time.settle(write);
    const ttlMs = await time.settle(client.ttl(key));
    return ttlMs && Math.round(ttlMs / 60_000);
  };
  return { time, client, warnings, minutesAfter };
}

const saveSession = (client: QuorateClient, id: string, options: object) =>
  promisify(sessionStore(session, client, options).set)(id, { cookie: {} });

const hosts: Record<
  string,
  { minute: string; write(client: QuorateClient, id: string, ttl: never): Promise<unknown> }
> = {
  keyv: {
    minute: '60000',
    write: (client, id, ttl) =>
      new Keyv({ store: keyvStore(client), throwOnErrors: true }).set(id, 1, ttl),
  },
  storage: {
    minute: '60',
    write: (client, id, ttl) =>
      createStorage({ driver: unstorageDriver(client, 'storage:') }).setItem(id, 1, { ttl }),
  },
  limit: {
    minute: '60000',
    write: (client, id, windowMs) => {
      // Limiters with different windows need their own prefixes.
      const store = rateLimitStore(client, `limit:${id}`);
      // The host catches an error of `init`, and only logs it.
      rateLimit({ store, windowMs, logger: { error: () => {}, warn: () => {} } });
      return store.increment('');
    },
  },
};

for (const [prefix, { minute, write }] of Object.entries(hosts)) {
  it(`applies a TTL given as text to ${prefix} keys, and refuses invalid TTLs`, async (test) => {
    const { time, client, warnings, minutesAfter } = await start(test);
    const minutesWith = (ttl: unknown) =>
      minutesAfter(write(client, `${ttl}`, untyped(ttl)), `${prefix}:${ttl}`);
    assert.equal(await minutesWith(minute), 1);
    assert.equal(await minutesWith(Infinity), Infinity);
    assert.deepEqual(warnings(), []);
    for (const ttl of [Number.NaN, '1h', '-1', {}, [60], true, new Date()]) {
      const refused = time.settle(write(client, 'a', untyped(ttl)));
      await assert.rejects(refused, { code: 'INVALID_TTL' }, `${ttl}`);
      assert.equal(await time.settle(client.exists(`${prefix}:a`)), false);
    }
    // By default, Keyv discards the error.
    const warning = "keyvStore() is refusing writes: Keyv's ttl must be a number of milliseconds";
    assert.deepEqual(warnings(), prefix === 'keyv' ? [warning] : []);
  });
}

it('stores keys without expiry if a TTL is 0 or absent', async (test) => {
  const { client, minutesAfter } = await start(test);
  for (const prefix of ['keyv', 'storage']) {
    for (const ttl of [0, '0', '', null, false, undefined]) {
      const write = hosts[prefix]?.write(client, `a${ttl}`, untyped(ttl)) ?? assert.fail();
      assert.equal(await minutesAfter(write, `${prefix}:a${ttl}`), Infinity, `${prefix} "${ttl}"`);
    }
  }
});

it('applies a session TTL given as digits or as Infinity', async (test) => {
  const { client, minutesAfter } = await start(test);
  assert.equal(await minutesAfter(saveSession(client, 'a', { ttlMs: '60000' }), 'session:a'), 1);
  const endless = saveSession(client, 'b', { ttlMs: Infinity });
  assert.equal(await minutesAfter(endless, 'session:b'), Infinity);
});

it('refuses a session TTL that is not a positive number', async (test) => {
  const { client } = await start(test);
  for (const ttlMs of [0, -1, -Infinity, Number.NaN, '0', '-1', '', '1h', {}])
    assert.throws(() => saveSession(client, 'a', { ttlMs }), { code: 'INVALID_TTL' }, `${ttlMs}`);
});

it("refuses connect-redis's options, without showing their values", async (test) => {
  const { client } = await start(test);
  for (const [name, value] of Object.entries({ ttl: 60, url: 'redis://:secret@cache' })) {
    const message = `unknown option "${name}": use prefix, ttlMs, touchAfterMs`;
    assert.throws(() => saveSession(client, 'a', { [name]: value }), { message });
  }
});

it('refuses arguments that an adapter does not take', async (test) => {
  const { client } = await start(test);
  const options = { ttl: 60 };
  const calls: [(...args: never[]) => unknown, ...unknown[]][] = [
    [keyvStore, client, options],
    [runCoordinator, client, options],
    [rateLimitStore, client, 'a:', options],
    [rateLimitStore, client, options],
    [unstorageDriver, client, 'a:', options],
    [unstorageDriver, client, options],
    [sessionStore, session, client, 'a:'],
  ];
  for (const [create, ...args] of calls)
    assert.throws(() => Reflect.apply(create, undefined, args), { code: 'INVALID_ARGUMENT' });
});

it('reaches the keys that earlier releases stored with options in place of a prefix', async (test) => {
  const { time, client } = await start(test);
  const prefix = '[object Object]';
  await time.settle(client.put(`${prefix}hits`, '7'));
  assert.equal(await time.settle(unstorageDriver(client, prefix).getItem('hits')), '7');
  assert.equal((await time.settle(rateLimitStore(client, prefix).get('hits')))?.totalHits, 7);
});

it('accepts the options of unstorage and of its other drivers', async (test) => {
  const { time, client, warnings, minutesAfter } = await start(test);
  const storage = createStorage({ driver: unstorageDriver(client) });
  const options = {
    ...{ ttl: 60, expirationTtl: 60, expiration: undefined, onlyIfNew: false, tags: ['a'] },
    ...{ metadata: {}, headers: {}, cacheTtl: 5, cacheControlMaxAge: 5, allowOverwrite: true },
    ...{ consistency: 'strong', type: 'text', maxDepth: 1, removeMeta: true },
  };
  assert.equal(await minutesAfter(storage.setItem('a', 1, options), 'storage:a'), 1);
  assert.equal(await time.settle(storage.getItem('a', { ...options, maxAge: 5 })), 1);
  assert.deepEqual(await time.settle(storage.getKeys('', options)), ['a']);
  await time.settle(storage.removeItem('a', options));
  await time.settle(storage.clear('', options));
  assert.deepEqual([await time.settle(client.get('storage:a')), warnings()], [undefined, []]);
});

it('refuses an expiry, condition or level that unstorageDriver would not apply', async (test) => {
  const { time, client } = await start(test);
  const storage = createStorage({ driver: unstorageDriver(client) });
  await time.settle(storage.setItem('a', 'old'));
  const refuses = (call: Promise<unknown>, field: string) =>
    assert.rejects(time.settle(call), {
      code: 'INVALID_ARGUMENT',
      details: { field, mayHaveApplied: false },
    });
  const expiries = { ttlMs: 5, TTL: 5, expirationTtl: 5, expiresAt: new Date(), maxAge: 5, EX: 5 };
  const conditions = {
    ...{ ifAbsent: true, ifVersion: '', onlyIfNew: true, onlyIf: {}, NX: true },
    ...{ allowOverwrite: false, dryRun: true, prefix: 'b:', consistency: 'ALL' },
  };
  for (const [name, value] of Object.entries({ ...expiries, ...conditions })) {
    const options = { [name]: value };
    await refuses(storage.setItem('a', 'new', options), name);
    await refuses(storage.setItemRaw('a', 'new', { ...options, ttl: 60 }), name);
    await refuses(storage.setItems([{ key: 'a', value: 'new', options }]), name);
    if (name in expiries) continue;
    await refuses(storage.removeItem('a', options), name);
    await refuses(storage.clear('', options), name);
  }
  await refuses(storage.getItem('a', { consistency: 'ALL' }), 'consistency');
  for (const [name, value] of Object.entries({ px: 1, ttlMs: 1, keepTtl: true, maxAge: 1_000 }))
    await refuses(storage.setItem('a', 'new', { ttl: 1, [name]: value }), name);
  assert.equal(await time.settle(storage.getItem('a')), 'old');
});

const clears: Record<string, (client: QuorateClient, prefix: string) => Promise<unknown>> = {
  unstorage: (client, prefix) => createStorage({ driver: unstorageDriver(client, prefix) }).clear(),
  'express-rate-limit': (client, prefix) => rateLimitStore(client, prefix).resetAll(),
  'express-session': (client, prefix) =>
    promisify(sessionStore(session, client, { prefix }).clear)(),
};

for (const [host, clear] of Object.entries(clears)) {
  it(`clears a store of ${host} only if its prefix ends in a separator`, async (test) => {
    const { time, client } = await start(test);
    for (const prefix of ['app', 'app1', 'café', 'cafe\u0301', '商店']) {
      const keys = [`${prefix}:a`, `${prefix}2:a`];
      for (const key of keys) await time.settle(client.put(key, '1'));
      await assert.rejects(time.settle(clear(client, prefix)), /with a separator/);
      assert.deepEqual(await time.settle(client.getMany(keys)), ['1', '1']);
      await time.settle(clear(client, `${prefix}:`));
      assert.deepEqual(await time.settle(client.getMany(keys)), [undefined, '1']);
    }
  });
}

it('remembers a cron run for a day, or for a longer distributedLease', async (test) => {
  const { client, minutesAfter } = await start(test);
  const { shouldRun } = runCoordinator(client);
  assert.equal(await minutesAfter(shouldRun('a', 30_000), 'once:cron:a'), 1_440);
  assert.equal(await minutesAfter(shouldRun('b', 2 * 86_400_000), 'once:cron:b'), 2_880);
});

function limiter(client: QuorateClient, prefix: string, windowMs: number) {
  const store = rateLimitStore(client, prefix);
  store.init({ windowMs });
  return store;
}

it('counts with a limiter that is recreated with a new window', async (test) => {
  const { time, client } = await start(test);
  limiter(client, 'reloaded:', 500);
  for (const windowMs of [1_000, 2_000, 1_000]) {
    const store = limiter(client, 'reloaded:', windowMs);
    await time.settle(store.increment('a'));
    store.init({ windowMs: windowMs + 1 });
    await time.settle(store.increment('a'));
  }
  assert.equal(await time.settle(client.get('reloaded:a')), '6');
});

// With `passOnStoreError`, a limiter whose hits failed would admit every request.
it('keeps counting for a limiter whose prefix a later one uses with another window', async (test) => {
  const { time, client } = await start(test);
  const stores = [limiter(client, 'api:', 9_000), limiter(client, 'api:', 2_000)];
  for (const [index, store] of stores.entries())
    assert.equal((await time.settle(store.increment('a'))).totalHits, index + 1);
});

it('lets only one rate limit store of a client omit its prefix', async (test) => {
  const [{ client }, other] = [await start(test), await start(test)];
  assert.equal(rateLimitStore(client).prefix, 'limit:');
  assert.throws(() => rateLimitStore(client), { code: 'INVALID_ARGUMENT', message: /own prefix/ });
  assert.equal(rateLimitStore(client, 'limit:').prefix, 'limit:');
  assert.equal(rateLimitStore(other.client).prefix, 'limit:');
});

it('shows the right call if sessionStore does not receive express-session', () => {
  for (const host of [{ client: {} }, undefined])
    assert.throws(
      () => sessionStore(untyped(host), untyped({})),
      /sessionStore\(session, client\)/,
    );
});

it('refuses a lifetime in place of the options of unstorage, and a TTL of -1', async (test) => {
  const { time, client, minutesAfter } = await start(test);
  const storage = createStorage({ driver: unstorageDriver(client) });
  for (const none of [undefined, null, false])
    assert.equal(
      await minutesAfter(storage.setItem('a', 'old', untyped(none)), 'storage:a'),
      Infinity,
    );
  for (const options of [60, '1h', new Date(), { ttl: -1 }].map(untyped)) {
    const refusal = /such as \{ ttl: 60 \}|-1 is ambiguous/;
    await assert.rejects(time.settle(storage.setItem('a', 'new', options)), refusal);
    await assert.rejects(time.settle(storage.setItemRaw('a', 'new', options)), refusal);
    await assert.rejects(
      time.settle(storage.setItems([{ key: 'a', value: 'new' }], options)),
      refusal,
    );
  }
  assert.equal(await time.settle(storage.getItem('a')), 'old');
});

it('a second unstorage driver of one client needs a prefix', async (test) => {
  const { client } = await start(test);
  unstorageDriver(client);
  assert.throws(() => unstorageDriver(client), { code: 'INVALID_ARGUMENT', message: /own prefix/ });
  for (const prefix of ['cache:', 'storage:']) unstorageDriver(client, prefix);
  rateLimitStore(client);
});
