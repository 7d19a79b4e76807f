/** Calls through the typed client, which sends single-key calls over pipelines. */
import assert from 'node:assert/strict';
import { promisify } from 'node:util';
import type { SessionData, Store } from 'express-session';
import type { QuorateClient } from '../../../src/client/index.ts';
import {
  hourMs,
  jsonValue,
  keys,
  largeValue,
  longPrefix,
  perCaller,
  random,
  shortPrefix,
  value,
  type Workload,
} from './workload.ts';

/** Gets and writes. */
export function keyWorkloads(client: QuorateClient) {
  const versions: string[] = [];
  const someKeys = () => Array.from({ length: 10 }, () => random.pick(keys));
  const get = async () => assert.equal(await client.get(random.pick(keys)), value);
  const put = () => client.put(random.pick(keys), value);
  const storedLarge = perCaller((caller) => client.put(`large${caller}`, largeValue));
  const storedJson = perCaller((caller) => client.put(`json${caller}`, jsonValue));
  return {
    get,
    put,
    'get or put': () => (random.fraction() < 0.5 ? put() : get()),
    delete: () => client.delete(`deleted/${random.pick(keys)}`),
    'large put': (caller) => client.put(`large${caller}`, largeValue),
    async 'large get'(caller) {
      await storedLarge(caller);
      assert.equal(await client.get(`large${caller}`), largeValue);
    },
    'JSON put': (caller) => client.put(`json${caller}`, jsonValue),
    async 'JSON get'(caller) {
      await storedJson(caller);
      assert.ok(await client.get(`json${caller}`));
    },
    async 'conditional put'(caller) {
      const key = `cas${caller}`;
      const ifVersion = versions[caller] ?? (await client.put(key, value)).version;
      const result = await client.put(key, value, { ifVersion });
      assert.ok(result.applied);
      versions[caller] = result.version;
    },
    update: (caller) => client.update<number>(`updated${caller}`, (count = 0) => count + 1),
    increment: (caller) => client.increment(`counter${caller}`),
    expire: async (caller) => assert.ok(await client.expire(`key${caller}`, hourMs)),
    'getMany of 10': () => client.getMany(someKeys()),
    'putMany of 10': () => client.putMany(someKeys().map((key) => [key, value] as const)),
  } satisfies Record<string, Workload>;
}

/** Lists, watches and locks. */
export function streamWorkloads(client: QuorateClient) {
  const list = async (prefix: string, expected: number) => {
    let count = 0;
    for await (const _ of client.list({ prefix })) count++;
    assert.equal(count, expected);
  };
  const watchOf = perCaller(async (caller) => {
    const changes = client.watch({ key: `watched${caller}` })[Symbol.asyncIterator]();
    assert.equal((await changes.next()).value?.type, 'current');
    return changes;
  });
  return {
    'short list': (caller) => list(shortPrefix(caller), 11),
    'long list': (caller) => list(longPrefix(caller), 1_111),
    async 'watch event'(caller) {
      const changes = await watchOf(caller);
      await Promise.all([changes.next(), client.put(`watched${caller}`, value)]);
    },
    async 'watch opening'(caller) {
      for await (const { type } of client.watch({ key: `key${caller}`, includeCurrent: true })) {
        if (type === 'current') break;
      }
    },
    lock: (caller) => client.lock(`lock${caller}`, () => undefined),
    'contended lock': (caller) => client.lock(`shared${caller % 4}`, () => undefined),
  } satisfies Record<string, Workload>;
}

/** Requests of express-session: each creates a session, or loads one and then saves or touches it. */
export function sessionWorkloads(store: Store) {
  const [getSession, setSession] = [
    promisify(store.get.bind(store)),
    promisify(store.set.bind(store)),
  ];
  const newCookie = () => ({ originalMaxAge: hourMs, expires: new Date(Date.now() + hourMs) });
  const save = async (caller: number) => {
    const id = `session${caller}`;
    const [cookie, profile] = [newCookie(), String(random.fraction()).padEnd(900)];
    const loaded = (await getSession(id)) ?? ({} as SessionData);
    await setSession(id, Object.assign(loaded, { cookie, profile }));
  };
  const saved = perCaller(save);
  return {
    'session creation'(caller) {
      // As in express-session, the session has a hidden reference to its request.
      const req = { value: { headers: new Array(500).fill(caller) } };
      const created = Object.defineProperties({ cookie: newCookie() } as SessionData, { req });
      return setSession(`created${caller}`, created);
    },
    'session save': save,
    async 'session touch'(caller) {
      await saved(caller);
      const loaded = await getSession(`session${caller}`);
      assert.ok(loaded && store.touch);
      const touch = promisify(store.touch.bind(store));
      await touch(`session${caller}`, Object.assign(loaded, { cookie: newCookie() }));
    },
  } satisfies Record<string, Workload>;
}
