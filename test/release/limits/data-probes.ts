/** Probes of the operations whose cost grows with the stored data. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  ExportEntriesRequest,
  ImportEntriesRequest,
  ListEntriesRequest,
} from '../../../generated/quorate/v1/cluster.ts';
import { ListRequest } from '../../../generated/quorate/v1/key_value.ts';
import { keyBytesMax, requestsInFlightMax } from '../../../src/base/limits.ts';
import { importedEntry } from '../../../src/client/transport/responses.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { defaultHintLimits } from '../../../src/server/hinted-handoff/hint-store.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import {
  flood,
  grpc,
  http,
  nodeClient,
  openSession,
  type RawRequest,
  send,
  stall,
  typedClient,
} from './clients.ts';
import { keyAt, padded, recordsOf, restoreKeys, restoring, slicePrefix, times } from './dataset.ts';
import type { Probe, ProbeScope } from './probe.ts';
import { emptyObjects } from './request-probes.ts';

function listOf(prefix: string, after = ''): ListRequest {
  const startAfterForm = after ? ({ $case: 'startAfter', value: after } as const) : undefined;
  const options = { limit: 0, keysOnly: false, reverse: false, consistency: 0 } as const;
  return { keys: { $case: 'prefix', value: prefix }, startAfterForm, ...options };
}

/** Requests for all records after a key. */
const scans = {
  lists: (key) => grpc(methods.list, ListRequest, listOf('', key)),
  exports: (value) =>
    grpc(methods.exportEntries, ExportEntriesRequest, { keyForm: { $case: 'textKey', value } }),
  entries: (key) =>
    grpc(methods.listEntries, ListEntriesRequest, { limit: 0, pageToken: Buffer.from(key) }),
} as const satisfies Record<string, (key: string) => RawRequest>;

function importOf({ clock }: ProbeScope, prefix: string, asNew = false): RawRequest {
  const keys = times(requestsInFlightMax, (index) => `${prefix}:${index}`);
  const entries = recordsOf(keys, clock.realtimeMs()).map(importedEntry);
  return grpc(methods.importEntries, ImportEntriesRequest, { ...restoring, asNew, entries });
}

/** Checks that a scan returns every loaded key. */
function scanAll<Item>(
  scope: ProbeScope,
  items: AsyncIterable<Item>,
  keysIn: (item: Item) => readonly unknown[],
): Promise<unknown> {
  return scope.attempt(1, async () => {
    let found = 0;
    for await (const item of items) {
      for (const key of keysIn(item)) if (key === keyAt(found, scope.keys)) found++;
    }
    assert.equal(found, scope.keys);
  });
}

export const dataProbes: readonly Probe[] = [
  {
    name: 'list-all',
    load: 'one list of all keys',
    run: (scope) =>
      scanAll(scope, nodeClient(scope).list(listOf('key:')), ({ entries }) =>
        entries.map(({ keyForm }) => keyForm?.value),
      ),
  },
  {
    name: 'export-all',
    load: 'one export of all keys',
    run: (scope) =>
      scanAll(scope, nodeClient(scope).exportEntries(undefined, false), (entries) =>
        entries.map(({ key }) => key),
      ),
  },
  {
    name: 'entries-all',
    load: "one listing of a node's records",
    run: (scope) => scanAll(scope, nodeClient(scope).listEntries(), ({ key }) => [key]),
  },
  {
    name: 'concurrent-lists',
    load: '1,000 lists of different prefixes, then 256 HTTP pages of 1,000 keys',
    run: async (scope) => {
      const list = (slice: number) => grpc(methods.list, ListRequest, listOf(slicePrefix(slice)));
      await flood(scope, 1_000, list, scope.keys / 20);
      const page = (slice: number) => http(`/v1/keys?limit=1000&after=${slicePrefix(slice)}`);
      await flood(scope, 256, page, 20_000);
    },
  },
  {
    name: 'stalled-instant-exports',
    load: '2,048 exports of one instant whose responses are not read',
    isOverLimit: true,
    run: (scope) =>
      stall(scope, 2_048, () =>
        grpc(methods.exportEntries, ExportEntriesRequest, { keyForm: undefined }),
      ),
  },
  ...Object.entries(scans).flatMap(([name, scan]): readonly Probe[] => [
    {
      name: `stalled-${name}`,
      load: '2,048 scans from different keys whose responses are not read',
      isOverLimit: true,
      run: (scope) => stall(scope, 2_048, (index) => scan(slicePrefix(index % 1_000) + index)),
    },
    {
      name: `stalled-json-${name}`,
      load: '24 scans of 1 MiB of empty objects, started one at a time, whose responses are not read',
      run: async (scope) => {
        const session = await openSession(scope);
        await send(session, http('/v1/keys/heavy:1', 'PUT', emptyObjects, 'application/json'));
        for (const { headers, body } of times(23, () => scan('heavy:'))) {
          const stream = session.request(headers).on('error', () => undefined);
          await once(stream.end(body), 'response');
        }
        await stall(scope, 1, () => scan('heavy:'));
      },
    },
  ]),
  {
    name: 'import-batch',
    load: '8,192 entries into an empty range, over existing keys, and as new writes',
    run: async (scope) => {
      await flood(scope, 1, () => importOf(scope, 'import'), requestsInFlightMax);
      await flood(scope, 1, () => importOf(scope, 'import'), requestsInFlightMax);
      await flood(scope, 1, () => importOf(scope, 'import-new', true), requestsInFlightMax);
    },
  },
  {
    name: 'import-batches-over',
    load: '32 concurrent imports of 8,192 entries',
    isOverLimit: true,
    run: (scope) => flood(scope, 32, (index) => importOf(scope, `import-${index}`)),
  },
  {
    name: 'lock-queue',
    load: '4 clients with 65 waiters each on one lock',
    run: async (scope) => {
      const clients = await Promise.all(times(4, () => typedClient(scope)));
      let holders = 0;
      await scope.attempt(4 * 65, async (index) =>
        clients[index % 4]?.lock('queue', { signal: scope.signal }, async () => {
          assert.equal(++holders, 1);
          await sleep(scope.clock, 1);
          holders--;
        }),
      );
    },
  },
  {
    name: 'dashboard',
    load: '1,024 concurrent requests each for the state, the script and /openapi.json',
    run: async (scope) => {
      const page = { headers: { ':path': '/', accept: 'text/html' } };
      const html = String(await send(await openSession(scope), page));
      const script = `/dashboard/${/[a-z]+-\w{8}\.js/.exec(html)}`;
      for (const path of ['/dashboard/state', script, '/openapi.json']) {
        await flood(scope, 1_024, () => http(path), 1_000);
      }
    },
  },
  {
    name: 'metrics',
    load: '4,096 concurrent scrapes, whose responses can exceed the quota for unread responses',
    isOverLimit: true,
    run: (scope) => flood(scope, 4_096, () => http('/metrics'), 1_000),
  },
  {
    name: 'hints',
    load: '101,000 writes of 1,024-byte keys while a node is stopped, then the replay',
    run: async (scope) => {
      const { hintsPerTargetMax } = defaultHintLimits;
      const client = nodeClient(scope);
      const backlog = async () => (await client.listHints()).find(({ node }) => node === 'n2');
      await scope.cluster.stop(2);
      const keyOf = (index: number) => `hint:${padded(index, 6)}`.padEnd(keyBytesMax, 'k');
      await restoreKeys(scope, [client, client], hintsPerTargetMax + 1_000, keyOf);
      assert.equal((await backlog())?.count, hintsPerTargetMax);
      await scope.cluster.start();
      while ((await backlog())?.count !== 0) await sleep(scope.clock, 500);
      const replayed = await nodeClient(scope, 2).get(keyOf(0), { consistency: 'ONE' });
      assert.ok(replayed.value !== undefined, 'the restarted node is missing a hinted write');
    },
  },
];
