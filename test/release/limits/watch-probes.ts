/** Probes of the limits on watches. The descriptions assume a million keys; most loads scale with them. */
import assert from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { usageOf } from '../../../bench/support/servers/node-usage.ts';
import { WatchRequest, type WatchResponse } from '../../../generated/quorate/v1/key_value.ts';
import { keyBytesMax, streamsPerConnectionMax } from '../../../src/base/limits.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { grpc, largeValue, nodeClient, stall, typedClient } from './clients.ts';
import { padded, restoreKeys, sliceCount, slicePrefix, smallValue, times } from './dataset.ts';
import type { Probe, ProbeScope } from './probe.ts';

type Watch = AsyncIterator<WatchResponse>;

function watchOf(prefix: string, position: Buffer = Buffer.alloc(0)): WatchRequest {
  return { keys: { $case: 'prefix', value: prefix }, includeCurrent: true, position };
}

function open({ signal }: ProbeScope, client: NodeClient, request: WatchRequest): Watch {
  return client.watch(request, signal)[Symbol.asyncIterator]();
}

/** Reads until a response satisfies `isLast`. @returns the changes since the last restart. */
async function readUntil(
  watch: Watch,
  isLast: (response: WatchResponse) => boolean,
): Promise<{ readonly changes: number; readonly position: Buffer }> {
  for (let changes = 0; ;) {
    const { done, value } = await watch.next();
    assert.ok(done !== true, 'the watch ended');
    changes = (value.restart ? 0 : changes) + value.changes.length;
    if (isLast(value)) return { changes, position: value.position };
  }
}

/** Opens watches at once, and checks their initial listings. @returns the accepted watches. */
function watchAll(
  scope: ProbeScope,
  count: number,
  requestAt: (index: number) => WatchRequest,
  keysEach: number,
): Promise<readonly Watch[]> {
  const clients = times(Math.ceil(count / streamsPerConnectionMax), () => nodeClient(scope));
  return scope.attempt(count, async (index) => {
    const watch = open(scope, clients[index % clients.length] as NodeClient, requestAt(index));
    assert.equal((await readUntil(watch, ({ isCurrent }) => isCurrent)).changes, keysEach);
    return watch;
  });
}

/** Opens watchers of a new key, writes the key, and waits until each has received the change. */
async function broadcast(scope: ProbeScope, count: number, text: string): Promise<void> {
  const key = `broadcast:${count}:${scope.clock.realtimeMs()}`;
  const request = { ...watchOf(''), keys: { $case: 'textKey', value: key } } as const;
  const watches = await watchAll(scope, count, () => request, 0);
  await nodeClient(scope).put(key, { kind: 'text', text });
  await scope.attempt(watches.length, (index) =>
    readUntil(watches[index] as Watch, ({ changes }) => changes[0]?.valueForm?.value === text),
  );
}

export const watchProbes: readonly Probe[] = [
  {
    name: 'change-history',
    load: 'a watch that resumes after 33,000 changes of 1,024-byte keys',
    run: async (scope) => {
      const client = nodeClient(scope);
      const first = open(scope, nodeClient(scope, 1), watchOf('history:'));
      const { position } = await readUntil(first, ({ isCurrent }) => isCurrent);
      await first.return?.();
      const keyOf = (index: number) => `history:${padded(index, 5)}`.padEnd(keyBytesMax, 'k');
      await restoreKeys(scope, [client, client], 33_000, keyOf);
      await watchAll(scope, 1, () => watchOf('history:', position), 33_000);
    },
  },
  {
    name: 'mirror',
    load: 'a mirror of 100,000 keys',
    run: async (scope) => {
      const mirror = (await typedClient(scope)).mirror('key:1:0:');
      await scope.attempt(1, async () => {
        await mirror.ready;
        assert.equal(mirror.size, scope.keys / 10);
      });
    },
  },
  {
    name: 'watch-one-key',
    load: '10,000 watchers opened at once on one key, then a change',
    run: (scope) => broadcast(scope, scope.keys / 100, smallValue.text),
  },
  {
    name: 'watch-cost',
    load: '1,000 and then 10,000 watchers of one key, which may use at most 15 times the CPU',
    run: async (scope) => {
      const cpuOf = async (count: number): Promise<number> => {
        const usedMs = () => usageOf(scope.cluster.mainPids())?.cpuMs ?? Number.NaN;
        const beforeMs = usedMs();
        const closing = new AbortController();
        setMaxListeners(0, closing.signal);
        await broadcast({ ...scope, signal: closing.signal }, count, 'v').finally(() =>
          closing.abort(),
        );
        await sleep(scope.clock, 2_000);
        return usedMs() - beforeMs;
      };
      // The first round warms up the nodes.
      await cpuOf(scope.keys / 500);
      const [few, many] = [await cpuOf(scope.keys / 1_000), await cpuOf(scope.keys / 100)];
      assert.ok(many <= 15 * few, `${many} ms of CPU against ${few} ms`);
    },
  },
  {
    name: 'watch-large-value',
    load: 'a 1 MiB value sent to 1,000 watchers',
    run: (scope) => broadcast(scope, scope.keys / 1_000, largeValue.text),
  },
  {
    name: 'watch-prefixes',
    load: '1,000 prefixes of 500 keys each',
    run: (scope) =>
      watchAll(scope, 1_000, (slice) => watchOf(slicePrefix(slice)), scope.keys / sliceCount),
  },
  {
    name: 'watch-half',
    load: 'one prefix of 500,000 keys',
    run: (scope) => watchAll(scope, 1, () => watchOf('key:0:'), scope.keys / 2),
  },
  {
    name: 'watch-five-tenths',
    load: 'five prefixes of 100,000 keys each',
    run: (scope) => watchAll(scope, 5, (tenth) => watchOf(`key:0:${tenth}:`), scope.keys / 10),
  },
  {
    name: 'watch-all',
    load: 'one prefix of a million keys',
    isOverLimit: true,
    run: (scope) => watchAll(scope, 1, () => watchOf('key:'), scope.keys),
  },
  {
    name: 'watch-stalled',
    load: '1,000 watchers of 100 prefixes that read nothing while 300 MiB are written',
    isOverLimit: true,
    run: (scope) => {
      const client = nodeClient(scope, 1);
      const watch = (at: number) => grpc(methods.watch, WatchRequest, watchOf(`slow:${at % 100}:`));
      const meanwhile = async (): Promise<void> => {
        for (let at = 0; at < 300; at++) await client.put(`slow:${at % 100}:${at}`, largeValue);
      };
      return stall(scope, 1_000, watch, { meanwhile });
    },
  },
];
