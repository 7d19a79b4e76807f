/** An adapter applies each setting, refuses it or warns of it. The settings are those of untyped programs. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv } from 'keyv';
import { createStorage } from 'unstorage';
import { rateLimitStore } from '../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../src/client/adapters/express-session.ts';
import { keyvStore } from '../../../src/client/adapters/keyv.ts';
import { runCoordinator } from '../../../src/client/adapters/node-cron.ts';
import { unstorageDriver } from '../../../src/client/adapters/unstorage.ts';
import type { QuorateClient } from '../../../src/client/index.ts';
import { connectClient } from '../../support/simulated-client.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';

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
    write: (client, id, ttl) => new Keyv({ store: keyvStore(client) }).set(id, 1, ttl),
  },
  storage: {
    minute: '60',
    write: (client, id, ttl) =>
      createStorage({ driver: unstorageDriver(client) }).setItem(id, 1, { ttl }),
  },
  limit: {
    minute: '60000',
    write: (client, id, windowMs) => {
      // Limiters with different windows need their own prefixes.
      const store = rateLimitStore(client, `limit:${id}`);
      store.init({ windowMs });
      return store.increment('');
    },
  },
};

for (const [prefix, { minute, write }] of Object.entries(hosts)) {
  it(`applies a TTL given as text to ${prefix} keys, and warns once of invalid TTLs`, async (test) => {
    const { client, warnings, minutesAfter } = await start(test);
    const minutesWith = (ttl: unknown) =>
      minutesAfter(write(client, `${ttl}`, untyped(ttl)), `${prefix}:${ttl}`);
    assert.equal(await minutesWith(minute), 1);
    assert.equal(await minutesWith(Infinity), Infinity);
    assert.deepEqual(warnings(), []);
    for (const ttl of [Number.NaN, '1h', {}]) {
      assert.equal(await minutesWith(ttl), Infinity);
      assert.match(warnings().join('\n'), /^.* is ignored, so keys do not expire.*$/);
    }
  });
}

it('does not delete keys because of text that means no expiry', async (test) => {
  const { client, minutesAfter } = await start(test);
  const cases = { keyv: ['0', '-1', ''], storage: ['0', ''] };
  for (const [prefix, ttls] of Object.entries(cases)) {
    for (const ttl of ttls) {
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

it("warns of an unstorage call's options unless unstorage applies them", async (test) => {
  const { time, client, warnings } = await start(test);
  const storage = createStorage({ driver: unstorageDriver(client) });
  await time.settle(storage.setItemRaw('a', { field: 1 }, { ttl: 60 }));
  await time.settle(Promise.resolve(storage.getMeta('a', true)));
  await time.settle(storage.getKeys('', { maxDepth: 1 }));
  await time.settle(storage.removeItem('a', true));
  assert.deepEqual(warnings(), []);
  await time.settle(storage.setItems([{ key: 'a', value: 1 }], { ttlMs: 60_000 }));
  await time.settle(storage.getItem('a', { consistency: 'ONE' }));
  assert.match(warnings().join(), /"ttlMs".*"consistency"/);
});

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

it('does not warn of a limiter that is recreated with a new window', async (test) => {
  const { time, client, warnings } = await start(test);
  limiter(client, 'reloaded:', 500);
  for (const windowMs of [1_000, 2_000, 1_000]) {
    const store = limiter(client, 'reloaded:', windowMs);
    await time.settle(store.increment('a'));
    store.init({ windowMs: windowMs + 1 });
    await time.settle(store.increment('a'));
  }
  assert.deepEqual(warnings(), []);
});

it("warns once if a client's limiters with different windows share a prefix", async (test) => {
  const { time, client, warnings } = await start(test);
  const hitTwice = async (...stores: ReturnType<typeof limiter>[]) => {
    for (const store of [...stores, ...stores]) await time.settle(store.increment('a'));
  };
  const first = limiter(client, 'api:', 1_000);
  await hitTwice(first, limiter(client, 'api:', 1_000), limiter(client, 'login:', 2_000));
  await hitTwice(
    first,
    limiter(untyped({ increment: client.increment.bind(client) }), 'api:', 2_000),
  );
  assert.deepEqual(warnings(), []);
  await hitTwice(first, limiter(client, 'api:', 2_000), limiter(client, 'api:', 3_000));
  assert.equal(warnings().length, 1);
  assert.match(warnings().join(), /share the prefix "api:"/);
});

it('shows the right call if sessionStore does not receive express-session', () => {
  for (const host of [{ client: {} }, undefined])
    assert.throws(
      () => sessionStore(untyped(host), untyped({})),
      /sessionStore\(session, client\)/,
    );
});
