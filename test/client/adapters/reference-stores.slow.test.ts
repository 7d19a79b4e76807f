/** Random operation sequences must give the same results as each host's own memory store. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { promisify } from 'node:util';
import { MemoryStore, type Options, type Store } from 'express-rate-limit';
import session from 'express-session';
import { Keyv } from 'keyv';
import { createStorage, type Storage } from 'unstorage';
import { rateLimitStore } from '../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../src/client/adapters/express-session.ts';
import { keyvStore } from '../../../src/client/adapters/keyv.ts';
import { unstorageDriver } from '../../../src/client/adapters/unstorage.ts';
import type { QuorateClient } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { fc } from '../../support/fast-check.ts';

let cluster: TestCluster;
let client: QuorateClient;
let runs = 0;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  // The adapters must work even where the client's default level allows no conditional writes.
  client = await cluster.connect({ timeoutMs: 10_000, consistency: 'ONE' });
});
after(() => cluster.stop());

const hourMs = 3_600_000;
const centuryMs = 876_000 * hourMs;
const key = fc.constantFrom('a', 'a:b', 'kö 🌍');
const value = fc.constantFrom<string | number | boolean | object>('', 'text', 0, false, { a: [1] });

/** Applies the same operations to a fresh reference and adapter, and compares every result. */
async function compare<Host, Input>(
  create: (prefix: string) => Promise<[reference: Host, adapter: Host]>,
  input: fc.Arbitrary<Input>,
  operations: Record<string, (host: Host, input: Input) => Promise<unknown>>,
): Promise<void> {
  const step = fc.tuple(fc.constantFrom(...Object.keys(operations)), input);
  const property = fc.asyncProperty(fc.array(step, { minLength: 40 }), async (steps) => {
    const [reference, adapter] = await create(`run${runs++}:`);
    for (const [name, given] of steps) {
      const run = operations[name] ?? assert.fail(name);
      assert.deepEqual(await run(adapter, given), await run(reference, given));
    }
  });
  await fc.assert(property, { numRuns: 6, endOnFailure: true });
}

it('express-session matches MemoryStore', () => {
  const cookie = fc
    .constantFrom<object>(
      ...[null, hourMs, hourMs + 0.5, centuryMs, Infinity, 0, -1].map((maxAge) => ({ maxAge })),
      ...[false, new Date(0), new Date('2099-01-01')].map((expires) => ({ expires })),
    )
    .map((options): unknown => Reflect.construct(session.Cookie, [options]));
  const call = (store: object, method: string, ...args: unknown[]): Promise<object | undefined> =>
    promisify(Reflect.get(store, method)).call(store, ...args);
  return compare(
    async (prefix): Promise<[object, object]> => [
      new session.MemoryStore(),
      sessionStore(session, client, { prefix }),
    ],
    fc.record({ key, value, cookie }),
    {
      set: (store, { key, ...data }) => call(store, 'set', key, data),
      touch: (store, { key, ...data }) => call(store, 'touch', key, data),
      get: async (store, { key }) => (await call(store, 'get', key)) ?? null,
      destroy: (store, { key }) => call(store, 'destroy', key),
      all: async (store) => ({ ...(await call(store, 'all')) }),
      length: (store) => call(store, 'length'),
      clear: (store) => call(store, 'clear'),
    },
  );
});

it('express-rate-limit matches MemoryStore', () =>
  compare(
    async (prefix) => {
      const stores: [Store, Store] = [new MemoryStore(), rateLimitStore(client, prefix)];
      for (const store of stores) await store.init?.({ windowMs: hourMs } as Options);
      return stores;
    },
    fc.constantFrom('', '::1', 'token'.repeat(400)),
    {
      increment: async (store, key) => (await store.increment(key)).totalHits,
      get: async (store, key) => (await store.get?.(key))?.totalHits ?? 0,
      decrement: async (store, key) => store.decrement(key),
      resetKey: async (store, key) => store.resetKey(key),
      resetAll: async (store) => store.resetAll?.(),
    },
  ));

for (const options of [{}, { useKeyPrefix: false }, { ttl: hourMs }, { namespace: '' }]) {
  it(`Keyv with ${JSON.stringify(options)} matches a Map for each namespace`, () => {
    const ttl = fc.constantFrom(undefined, 0, hourMs + 0.5, centuryMs, Infinity, -1_000);
    const side = fc.constantFrom<0 | 1>(0, 1);
    type Pair = [Keyv, Keyv];
    const pair = async (store: () => object): Promise<Pair> => {
      const shared = { throwOnErrors: true, namespace: 'left', ...options };
      const both: Pair = [
        new Keyv({ ...shared, store: store() }),
        new Keyv({ ...shared, namespace: 'right', store: store() }),
      ];
      for (const keyv of both) await keyv.clear();
      return both;
    };
    return compare(
      async (): Promise<[Pair, Pair]> => [
        await pair(() => new Map()),
        await pair(() => keyvStore(client)),
      ],
      fc.record({ side, key, value, ttl }),
      {
        // The get evicts an expired entry from the Map, whose delete would still count it.
        set: async (keyv, { side, key, value, ttl }) => [
          await keyv[side].set(key, value, ttl),
          await keyv[side].get(key),
        ],
        setMany: (keyv, { side, key, value }) =>
          keyv[side].setMany([
            { key, value },
            { key: 'b', value },
          ]),
        getMany: (keyv, { side, key }) => keyv[side].getMany([key, 'b']),
        has: (keyv, { side, key }) => keyv[side].has(key),
        delete: (keyv, { side, key }) => keyv[side].delete(key),
        deleteMany: (keyv, { side, key }) => keyv[side].deleteMany([key, 'b']),
        clear: (keyv, { side }) => keyv[side].clear(),
        iterator: async (keyv, { side }) => {
          const entries: string[] = [];
          for await (const entry of keyv[side].iterator?.(undefined) ?? [])
            entries.push(JSON.stringify(entry));
          return entries.sort();
        },
      },
    );
  });
}

it('unstorage matches the memory driver', () => {
  const ttl = fc.constantFrom(undefined, null, 0, 3_600.5, centuryMs, Infinity);
  const { buffer } = Uint8Array.of(0, 1, 2, 255);
  const raw = fc.constantFrom<unknown>(buffer, new DataView(buffer, 1, 2), Buffer.of(7), 'text');
  return compare(
    async (prefix): Promise<[Storage, Storage]> => [
      createStorage(),
      createStorage({ driver: unstorageDriver(client, prefix) }),
    ],
    fc.record({ key, value, ttl, raw }),
    {
      setItem: (storage, { key, value, ttl }) => storage.setItem(key, value, { ttl }),
      setItems: (storage, { key, value }) => storage.setItems([{ key, value }]),
      getItem: (storage, { key }) => storage.getItem(key),
      getItems: (storage, { key }) => storage.getItems([key, 'absent']),
      hasItem: (storage, { key }) => storage.hasItem(key),
      removeItem: (storage, { key }) => storage.removeItem(key, { removeMeta: true }),
      getKeys: async (storage, { key }) => (await storage.getKeys(key)).sort(),
      topKeys: async (storage) => (await storage.getKeys('', { maxDepth: 0 })).sort(),
      clear: (storage) => storage.clear(),
      raw: async (storage, { raw, ttl }) => {
        await storage.setItemRaw('raw', raw, { ttl });
        return new Blob([(await storage.getItemRaw('raw')) as Buffer]).arrayBuffer();
      },
    },
  );
});
