/** Jobs that write many keys, and many calls at once. */
import assert from 'node:assert/strict';
import { recordsOf, restoring, times } from '../limits/dataset.ts';
import {
  assertCount,
  assertEach,
  inParallel,
  keyAt,
  keysOf,
  lines,
  loadKeys,
  repeat,
  tally,
  write,
} from './inputs.ts';
import {
  clientProbe,
  commandProbe,
  grpcProbe,
  type Input,
  type Probe,
  type ProbeScope,
  type Suite,
} from './probe.ts';

const bulk = { dimension: 'keys', usual: 1_000, streams: true } as const;
const loaded = { ...bulk, prepare: loadKeys } as const;
/** Calls that all start at once, and so cannot stream. */
const burst = { dimension: 'keys', usual: 500, prepare: loadKeys } as const;
/** Conditional writes cost several times as much as plain ones. */
const paxosBurst = { ...burst, usual: 200 } as const;
const value = 'v'.repeat(100);
const hourMs = 3_600_000;

function* generateKeys({ prefix, size }: Input): Iterable<string> {
  for (let index = 0; index < size; index++) yield keyAt(prefix, index);
}

async function assertStored({ stage, prefix, ...scope }: ProbeScope, count: number) {
  const send = await stage.sender(scope);
  const { keys } = JSON.parse(String(await send(lastKeyRequest(prefix))));
  assert.deepEqual(keys, count === 0 ? [] : [keyAt(prefix, count - 1)]);
}

function lastKeyRequest(prefix: string) {
  return { headers: { ':path': `/v1/keys?prefix=${prefix}&reverse=true&limit=1` } };
}

async function importFile(scope: ProbeScope, content: string, ...flags: string[]): Promise<void> {
  await scope.quorate(['import', write(scope, 'input', content), ...flags]);
  await assertStored(scope, scope.size);
}

function csvOf({ prefix, size }: Input): string {
  return `key,value\n${lines(size, (index) => `${keyAt(prefix, index)},${value}`)}`;
}

const commands: readonly Probe[] = [
  commandProbe('import (CSV)', bulk, (scope) => importFile(scope, csvOf(scope))),
  commandProbe('import (--overwrite)', { ...loaded, usual: 400 }, (scope) =>
    importFile(scope, csvOf(scope), '--overwrite'),
  ),
  commandProbe('delete', { ...loaded, usual: 200 }, async (scope) => {
    await scope.quorate(['delete', ...keysOf(scope)]);
    await assertStored(scope, 0);
  }),
  commandProbe('delete (--prefix)', loaded, async (scope) => {
    await scope.quorate(['delete', '--prefix', scope.prefix]);
    await assertStored(scope, 0);
  }),
  commandProbe('console (a script of gets)', { ...loaded, usual: 200 }, async (scope) => {
    const input = lines(scope.size, (index) => `get ${keyAt(scope.prefix, index)}`);
    assertCount(await scope.quorate(['console'], { input }), value, scope.size);
  }),
  commandProbe(
    'usage (a prefix for each key)',
    { ...bulk, usual: 2_000, prepare: (scope) => scope.stage.load(scope, nestedKeys(scope)) },
    async ({ quorate, prefix, size }) => {
      const report = await quorate(['usage', prefix, '--limit', `${Math.min(size, 1_000)}`]);
      assertCount(report, `${keyAt(prefix, 0)}:name`, 1);
    },
  ),
  commandProbe('bench', { dimension: 'keys', usual: 500 }, async ({ quorate, size }) => {
    const flags = ['--keys', `${size}`, '--in-flight', '1', '--seconds', '1'];
    assert.match(await quorate(['bench', ...flags]), /put/);
  }),
];

function nestedKeys(input: Input): readonly string[] {
  return keysOf(input).map((key) => `${key}:name`);
}

const clientCalls: readonly Probe[] = [
  clientProbe(
    'putMany',
    { ...bulk, usual: 2_000, calls: ['Pipeline'] },
    async ({ client, ...input }) => {
      function* entries() {
        for (const key of generateKeys(input)) yield [key, key.padEnd(4_096)] as const;
      }
      assert.equal(await client.putMany(entries()), input.size);
    },
  ),
  clientProbe('deleteMany', loaded, async ({ client, ...input }) =>
    assert.equal(await client.deleteMany(generateKeys(input)), input.size),
  ),
  clientProbe('view (clear)', loaded, async ({ client, library, prefix, size }) =>
    assert.equal(await client.view(library.text, { prefix }).clear(), size),
  ),
  clientProbe('get, getEntry, exists, ttl (at once)', burst, ({ client, ...input }) =>
    assertEach(input, [value, value, true, Number.POSITIVE_INFINITY], (key) => {
      const entryValue = client.getEntry(key).then((entry) => entry.value);
      return Promise.all([client.get(key), entryValue, client.exists(key), client.ttl(key)]);
    }),
  ),
  clientProbe('put, delete (at once)', burst, ({ client, ...input }) =>
    assertEach(input, false, async (key) => {
      await client.put(key, 'new');
      await client.delete(key);
      return client.exists(key);
    }),
  ),
  clientProbe('expire (at once)', paxosBurst, ({ client, ...input }) =>
    assertEach(input, true, (key) => client.expire(key, hourMs)),
  ),
  clientProbe('increment (at once)', paxosBurst, ({ client, ...input }) =>
    assertEach(input, 1, async (key) => Number((await client.increment(`${key}:hits`)).value)),
  ),
  clientProbe('getMany (consistent)', { ...burst, usual: 100 }, async ({ client, ...input }) => {
    const values = times(input.size, () => value);
    assert.deepEqual(await client.getMany(keysOf(input), { consistent: true }), values);
  }),
  clientProbe('update (one key)', { dimension: 'waiters', usual: 100 }, async (scope) => {
    const { client, prefix, size } = scope;
    await Promise.all(times(size, () => client.update<number>(prefix, (count = 0) => count + 1)));
    assert.equal(await client.get(prefix), size);
  }),
  clientProbe('increment (one key)', { dimension: 'waiters', usual: 100 }, async (scope) => {
    const { client, prefix, size } = scope;
    await Promise.all(times(size, () => client.increment(prefix)));
    assert.equal(Number(await client.get(prefix)), size);
  }),
  clientProbe('watch (changes)', bulk, async ({ client, ...input }) => {
    const changes = client.watch({ prefix: input.prefix, includeCurrent: true });
    const puts = tally(changes, ({ type }) => Number(type === 'put'), input.size);
    await client.putMany(keysOf(input).map((key) => [key, value]));
    assert.equal(await puts, input.size);
  }),
];

const requests: readonly Probe[] = [
  grpcProbe('ImportEntries (one request)', { dimension: 'keys', usual: 800 }, async (scope) => {
    const records = recordsOf(keysOf(scope), scope.clock.realtimeMs());
    const outcomes = await scope.stage.nodeClient(scope).importEntries(records, restoring);
    assert.equal(outcomes.filter((outcome) => outcome === 'stored').length, scope.size);
  }),
  grpcProbe('SampleTraffic', { ...bulk, usual: 500 }, async (scope) => {
    const client = scope.stage.nodeClient(scope);
    let isReading = false;
    for await (const { reads } of client.sampleTraffic({ durationMs: 300_000, limit: 100 })) {
      if (reads >= scope.size) return;
      if (!isReading) await inParallel(keysOf(scope), (key) => client.get(`${key}:name`));
      isReading = true;
    }
    assert.fail('the sample missed reads');
  }),
  grpcProbe('Increment, Delete', { dimension: 'keys', usual: 30 }, async (scope) => {
    const client = scope.stage.nodeClient(scope);
    await repeat(scope.size, (index) => client.increment(keyAt(scope.prefix, index), 1n));
    await assertStored(scope, scope.size);
    await repeat(scope.size, (index) => client.delete(keyAt(scope.prefix, index)));
    await assertStored(scope, 0);
  }),
];

export const keySuite: Suite = {
  grow: (stage) => stage.start(),
  probes: [...commands, ...clientCalls, ...requests],
};
