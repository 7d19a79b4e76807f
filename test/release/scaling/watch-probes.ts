/** Many watchers, of one prefix or of one each. */
import assert from 'node:assert/strict';
import { WatchRequest } from '../../../generated/quorate/v1/key_value.ts';
import { streamsPerConnectionMax } from '../../../src/base/limits.ts';
import { times } from '../limits/dataset.ts';
import { keyAt, keysOf, repeat, tally } from './inputs.ts';
import { clientProbe, grpcProbe, httpProbe, type ProbeScope, type Suite } from './probe.ts';

const shared = { dimension: 'watchers', usual: 200 } as const;
/** A node watches at most 1,000 distinct prefixes, and keeps one for a while after its last watcher. */
const distinct = { dimension: 'watchers', usual: 40 } as const;
const changes = 10;

/** Opens a connection for each batch of streams. @returns the connection of each stream. */
export function perStream<Connection>(count: number, open: () => Connection) {
  const connections = times(Math.ceil(count / streamsPerConnectionMax), open);
  return (stream: number) => connections[stream % connections.length] as Connection;
}

/** Opens the watches, then writes `keys` once every watch has called `onOpen`. */
async function fanOut(
  scope: ProbeScope,
  keys: readonly string[],
  watch: (index: number, onOpen: () => void) => Promise<unknown>,
): Promise<void> {
  const watches: Promise<unknown>[] = [];
  const open = (index: number) =>
    new Promise<void>((resolve, reject) => {
      watches.push(watch(index, resolve));
      watches.at(-1)?.catch(reject);
    });
  await Promise.all(times(scope.size, open));
  const client = scope.stage.nodeClient(scope);
  for (const key of keys) await client.put(key, { kind: 'text', text: 'changed' });
  await Promise.all(watches);
}

function watchOverGrpc(scope: ProbeScope, keys: readonly string[], isShared: boolean) {
  const clientAt = perStream(scope.size, () => scope.stage.nodeClient(scope));
  const expected = isShared ? keys.length : 1;
  return fanOut(scope, keys, async (index, onOpen) => {
    const value = isShared ? scope.prefix : keyAt(scope.prefix, index);
    const request = WatchRequest.fromPartial({ keys: { $case: 'prefix', value } });
    const count = (event: { readonly changes: readonly unknown[] }) => {
      onOpen();
      return event.changes.length;
    };
    assert.equal(await tally(clientAt(index).watch(request), count, expected), expected);
  });
}

export const watchSuite: Suite = {
  grow: (stage) => stage.start(),
  probes: [
    grpcProbe('Watch (one prefix)', shared, (scope) =>
      watchOverGrpc(scope, keysOf({ ...scope, size: changes }), true),
    ),
    grpcProbe('Watch (a prefix each)', distinct, (scope) =>
      watchOverGrpc(scope, keysOf(scope), false),
    ),
    httpProbe('GET /v1/watch', shared, (scope) => {
      const sessionAt = perStream(scope.size, () => scope.stage.session(scope));
      return fanOut(scope, keysOf({ ...scope, size: changes }), async (index, onOpen) => {
        const path = `/v1/watch?prefix=${scope.prefix}`;
        const stream = (await sessionAt(index)).request({ ':path': path }).once('response', onOpen);
        let events = '';
        for await (const chunk of stream) {
          events += chunk;
          if (events.split('changed').length > changes) return;
        }
        assert.fail(events);
      });
    }),
    clientProbe('watch (one prefix)', shared, async ({ client, prefix, size }) => {
      const watches = times(size, () => client.watch({ prefix, includeCurrent: true }));
      const puts = watches.map((watch) => tally(watch, ({ type }) => +(type === 'put'), changes));
      await repeat(changes, (index) => client.put(keyAt(prefix, index), 'changed'));
      assert.deepEqual(new Set(await Promise.all(puts)), new Set([changes]));
    }),
    clientProbe('mirror (a prefix each)', distinct, async ({ client, ...input }) => {
      await client.putMany(keysOf(input).map((key) => [key, 'v']));
      const mirrors = keysOf(input).map((key) => client.mirror(key));
      await Promise.all(mirrors.map(({ ready }) => ready));
      assert.ok(mirrors.every(({ size }) => size === 1));
    }),
  ],
};
