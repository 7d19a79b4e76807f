/** Random programs must give the same results as each host's own memory store. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { promisify } from 'node:util';
import { MemoryStore, type Options, type Store } from 'express-rate-limit';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage, type Storage } from 'unstorage';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import type { QuorateClient } from '../../../../src/client/index.ts';
import { TestCluster } from '../../../../src/testing/index.ts';
import { Keyv6 } from '../../../support/client/keyv-suite.ts';
import { fc } from '../../../support/fast-check.ts';
import { isLong } from '../../../support/long-suite.ts';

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

type Operations<Host, Input> = Record<string, (host: Host, input: Input) => Promise<unknown>>;
type Step<Input> = [name: string, input: Input, isAwaited: boolean];

interface Subject<Host, Input> {
  /** Most of these are not awaited before the next step. */
  readonly writes: Operations<Host, Input>;
  /** Always awaited, because a read may see a later write. */
  readonly reads: Operations<Host, Input>;
  /** The names of the writes that are always awaited. */
  readonly awaited?: readonly string[];
  readonly state: (host: Host) => Promise<unknown>;
  /** Rewrites the results of a program in which the stores may differ. */
  readonly normalize?: (results: unknown[], steps: readonly Step<Input>[]) => unknown[];
}

/** Runs the same programs on a fresh reference and adapter, and compares results and final state. */
async function compare<Host, Input>(
  create: (client: QuorateClient, prefix: string) => Promise<[reference: Host, adapter: Host]>,
  input: fc.Arbitrary<Input>,
  { writes, reads, state, awaited = [], normalize = (results) => results }: Subject<Host, Input>,
): Promise<void> {
  const operations = { ...writes, ...reads };
  const names = [...Object.keys(writes), ...Object.keys(operations)];
  const step = fc.tuple(
    fc.constantFrom(...names),
    input,
    fc.constantFrom(true, false, false, false),
  );
  const property = fc.property(fc.array(step, { minLength: 40 }), async (steps) => {
    const run = async (host: Host) => {
      const results: Promise<unknown>[] = [];
      const touches: Promise<unknown>[] = [];
      for (const [name, given, isAwaited] of steps) {
        // An intended difference: no read waits for a touch.
        if (name in reads) await Promise.all(touches);
        const result = operations[name]?.(host, given) ?? assert.fail(name);
        results.push(result);
        if (name === 'touch') touches.push(result);
        // Lets the host's own promises pass the call to the store, without any I/O.
        await (isAwaited || name in reads || awaited.includes(name)
          ? result
          : new Promise((done) => process.nextTick(done)));
      }
      return { results: normalize(await Promise.all(results), steps), state: await state(host) };
    };
    const [reference, adapter] = await create(client, `run${runs++}:`);
    assert.deepEqual(await run(adapter), await run(reference));
  });
  await fc.assert(property, { numRuns: isLong ? 60 : 6, endOnFailure: true });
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
  const all = async (store: object) => ({ ...(await call(store, 'all')) });
  return compare(
    async (client, prefix): Promise<[object, object]> => [
      new session.MemoryStore(),
      sessionStore(session, client, { prefix }),
    ],
    fc.record({ key, value, cookie }),
    {
      writes: {
        set: (store, { key, ...data }) => call(store, 'set', key, data),
        touch: (store, { key, ...data }) => call(store, 'touch', key, data),
        destroy: (store, { key }) => call(store, 'destroy', key),
        clear: (store) => call(store, 'clear'),
      },
      reads: {
        get: async (store, { key }) => (await call(store, 'get', key)) ?? null,
        all,
        length: (store) => call(store, 'length'),
        saveRepeatedly: async (store, { key, value }) => {
          const loaded = await call(store, 'get', key);
          if (!loaded) return undefined;
          const saves = [1, 2, value].map((value) =>
            call(store, 'set', key, Object.assign(loaded, { value })),
          );
          Object.assign(loaded, { value: 'not saved' });
          return Promise.all([...saves, call(store, 'get', key)]);
        },
      },
      state: all,
    },
  );
});

const callers = ['', '::1', 'token'.repeat(400)];
const hitsOf = async (store: Store, key: string) => (await store.get?.(key))?.totalHits ?? 0;

/** An intended difference: concurrent increments of one key may receive their counts in any order. */
function sortConcurrentCounts(results: unknown[], steps: readonly Step<string>[]): unknown[] {
  const unfinished = new Map<string, { counts: number[]; lastAwaited: number }>();
  const groups = steps.map(([name, key, isAwaited], index) => {
    if (name !== 'increment') {
      if (name === 'resetAll') unfinished.clear();
      else unfinished.delete(key);
      return undefined;
    }
    const count = results[index] as number;
    const group = unfinished.get(key) ?? { counts: [], lastAwaited: 0 };
    assert.ok(count > group.lastAwaited, `step ${index} precedes an increment that had finished`);
    if (isAwaited) group.lastAwaited = count;
    else unfinished.set(key, group);
    group.counts.push(count);
    return group.counts.sort((a, b) => a - b);
  });
  return results.map((result, index) => groups[index]?.shift() ?? result);
}

it('express-rate-limit matches MemoryStore', () =>
  compare(
    async (client, prefix) => {
      const stores: [Store, Store] = [new MemoryStore(), rateLimitStore(client, prefix)];
      for (const store of stores) await store.init?.({ windowMs: hourMs } as Options);
      return stores;
    },
    fc.constantFrom(...callers),
    {
      writes: {
        increment: async (store, key) => (await store.increment(key)).totalHits,
        decrement: async (store, key) => store.decrement(key),
        resetKey: async (store, key) => store.resetKey(key),
        resetAll: async (store) => store.resetAll?.(),
      },
      reads: { get: hitsOf },
      state: (store) => Promise.all(callers.map((key) => hitsOf(store, key))),
      normalize: sortConcurrentCounts,
    },
  ));

async function entriesOf(keyv: Keyv): Promise<string[]> {
  const entries: string[] = [];
  for await (const entry of keyv.iterator?.(undefined) ?? []) entries.push(JSON.stringify(entry));
  return entries.sort();
}

const keyvOptions = [{}, { useKeyPrefix: false }, { ttl: hourMs }, { namespace: '' }];
const keyvs = [Keyv, Keyv6].flatMap((Host) => keyvOptions.map((options) => ({ Host, options })));

for (const { Host, options } of keyvs) {
  // The release check replaces the installed Keyv with the newest one.
  const isKeyv5 = 'useKeyPrefix' in Host.prototype;
  if (!isKeyv5 && 'useKeyPrefix' in options) continue;
  const name = Host === Keyv ? 'the installed Keyv' : 'Keyv 6';
  it(`${name} with ${JSON.stringify(options)} matches a Map`, () => {
    const ttl = fc.constantFrom(undefined, 0, hourMs + 0.5, centuryMs, Infinity, -1_000);
    const side = fc.constantFrom<0 | 1>(0, 1);
    type Pair = [Keyv, Keyv];
    const pair = async (store: () => object): Promise<Pair> => {
      const shared = { throwOnErrors: true, namespace: 'left', ...options };
      const both: Pair = [
        new Host({ ...shared, store: store() }),
        new Host({ ...shared, namespace: 'right', store: store() }),
      ];
      for (const keyv of both) await keyv.clear();
      return both;
    };
    return compare(
      async (client): Promise<[Pair, Pair]> => {
        // In Keyv 6, an instance without a namespace includes all namespaces of its storage.
        const [map, store] = [new Map(), keyvStore(client)];
        const shares = !isKeyv5 && 'namespace' in options;
        return [
          await pair(() => (shares ? map : new Map())),
          await pair(() => (shares ? store : keyvStore(client))),
        ];
      },
      fc.record({ side, key, value, ttl }),
      {
        writes: {
          set: (keyv, { side, key, value }) => keyv[side].set(key, value),
          setMany: (keyv, { side, key, value }) =>
            keyv[side].setMany([
              { key, value },
              { key: 'b', value },
            ]),
          delete: (keyv, { side, key }) => keyv[side].delete(key),
          // An intended difference: Keyv 6 repeats the store's single result for each key.
          deleteMany: async (keyv, { side, key }) => {
            const deleted = await keyv[side].deleteMany([key, 'b']);
            return isKeyv5 ? deleted : [deleted].flat().every(Boolean);
          },
          clear: (keyv, { side }) => keyv[side].clear(),
        },
        reads: {
          // The get evicts an expired entry from the Map, whose delete would still count it.
          setWithTtl: async (keyv, { side, key, value, ttl }) => [
            await keyv[side].set(key, value, ttl),
            await keyv[side].get(key),
          ],
          getMany: (keyv, { side, key }) => keyv[side].getMany([key, 'b']),
          has: (keyv, { side, key }) => keyv[side].has(key),
          iterator: (keyv, { side }) => entriesOf(keyv[side]),
        },
        // An intended difference: Keyv 6 splits these into consecutive calls of the store.
        awaited: isKeyv5 ? [] : ['setMany', 'clear'],
        state: (both) => Promise.all(both.map(entriesOf)),
      },
    );
  });
}

it('unstorage matches the memory driver', () => {
  const ttl = fc.constantFrom(undefined, null, 0, 3_600.5, centuryMs, Infinity);
  const { buffer } = Uint8Array.of(0, 1, 2, 255);
  const raw = fc.constantFrom<unknown>(buffer, new DataView(buffer, 1, 2), Buffer.of(7), 'text');
  return compare(
    async (client, prefix): Promise<[Storage, Storage]> => [
      createStorage(),
      createStorage({ driver: unstorageDriver(client, prefix) }),
    ],
    fc.record({ key, value, ttl, raw }),
    {
      writes: {
        setItem: (storage, { key, value, ttl }) => storage.setItem(key, value, { ttl }),
        setItems: (storage, { key, value }) => storage.setItems([{ key, value }]),
        removeItem: (storage, { key }) => storage.removeItem(key, { removeMeta: true }),
        clear: (storage) => storage.clear(),
      },
      reads: {
        getItem: (storage, { key }) => storage.getItem(key),
        getItems: (storage, { key }) => storage.getItems([key, 'absent']),
        hasItem: (storage, { key }) => storage.hasItem(key),
        getKeys: async (storage, { key }) => (await storage.getKeys(key)).sort(),
        topKeys: async (storage) => (await storage.getKeys('', { maxDepth: 0 })).sort(),
        raw: async (storage, { raw, ttl }) => {
          await storage.setItemRaw('raw', raw, { ttl });
          return new Blob([(await storage.getItemRaw('raw')) as Buffer<ArrayBuffer>]).arrayBuffer();
        },
      },
      state: async (storage) =>
        storage.getItems((await storage.getKeys()).filter((key) => key !== 'raw').sort()),
    },
  );
});
