/** Jobs that read a whole dataset. Its values are large enough that keeping them shows as memory. */
import assert from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ListRequest, WatchRequest } from '../../../generated/quorate/v1/key_value.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';
import { http } from '../limits/clients.ts';
import { assertCount, keysOf, tally } from './inputs.ts';
import {
  clientProbe,
  commandProbe,
  grpcProbe,
  httpProbe,
  type ProbeScope,
  type Suite,
  sizeAt,
} from './probe.ts';

const prefix = 'stored:';
const value = 'v'.repeat(4_096);
const whole = { dimension: 'keys', usual: 2_500 } as const;
const streamed = { ...whole, streams: true } as const;
const keys = { $case: 'prefix', value: prefix } as const;

/** Follows the pages of `/v1/keys`. @returns the number of keys. */
export async function listOverHttp(scope: ProbeScope, keyPrefix: string): Promise<number> {
  const send = await scope.stage.sender(scope);
  let count = 0;
  for (let next = `/v1/keys?prefix=${keyPrefix}`; next !== undefined;) {
    const page = JSON.parse(String(await send(http(next))));
    count += page.keys.length;
    next = page.next;
  }
  return count;
}

/** A command that prints each key once. */
function printer(name: string, argsAt: (size: number) => readonly string[]) {
  return commandProbe(name, streamed, async ({ quorate, size }) =>
    assertCount(await quorate(argsAt(size)), prefix, size),
  );
}

async function stopFirstNode({ stage }: ProbeScope): Promise<void> {
  await stage.cluster?.nodes[0]?.stop();
}

const commands = [
  printer('list', () => ['list', prefix]),
  printer('list (JSON, in reverse)', () => ['list', prefix, '-o', 'json', '--reverse']),
  printer('entries', () => ['entries']),
  printer('watch (--current)', (size) => ['watch', prefix, '--current', '--limit', `${size}`]),
  printer('rpc (List)', () => ['rpc', 'KeyValueService/List', JSON.stringify({ prefix })]),
  printer('get', (size) => ['get', ...keysOf({ prefix, size })]),
  commandProbe('usage', streamed, async ({ quorate, size }) => {
    const report = await quorate(['usage', prefix, '-o', 'json']);
    assert.equal(JSON.parse(report).total.keys, size);
  }),
  commandProbe('export', streamed, async ({ quorate, size, folder }) => {
    await quorate(['export', 'all.ndjson']);
    assertCount(readFileSync(join(folder, 'all.ndjson')), prefix, size);
  }),
  commandProbe(
    'import (an export)',
    { ...streamed, prepare: ({ quorate }) => quorate(['export', 'all.ndjson']) },
    async ({ quorate, size }) => {
      const report = JSON.parse(await quorate(['import', 'all.ndjson', '-o', 'json']));
      assert.equal(report.stored, size + 1, JSON.stringify(report));
    },
  ),
  commandProbe('salvage', streamed, async ({ quorate, size, folder, stage }) => {
    await quorate(['salvage', 'all.ndjson', '--server', stage.addresses.slice(1).join()]);
    assertCount(readFileSync(join(folder, 'all.ndjson')), prefix, size);
  }),
  commandProbe('snapshot', streamed, async ({ quorate, size, folder }) => {
    await quorate(['snapshot', join(folder, 'copy')]);
    assert.ok(statSync(join(folder, 'copy', 'data.mdb')).size > size * value.length);
  }),
];

const clientCalls = [
  clientProbe('list', streamed, async ({ client, size }) =>
    assert.equal(await tally(client.list({ prefix })), size),
  ),
  clientProbe('watch (current values)', streamed, async ({ client, size }) => {
    const changes = client.watch({ prefix, includeCurrent: true });
    assert.equal(await tally(changes, ({ type }) => Number(type === 'put'), size), size);
  }),
  clientProbe('mirror', whole, async ({ client, size }) => {
    const mirror = client.mirror(prefix);
    await mirror.ready;
    assert.equal([...mirror].length, size);
  }),
  clientProbe('getMany', whole, async ({ client, size }) => {
    const values = await client.getMany(keysOf({ prefix, size }));
    assert.equal(values.filter((read) => read === value).length, size);
  }),
];

const requests = [
  grpcProbe('List (keys only)', streamed, async (scope) => {
    const request = ListRequest.fromPartial({ keys, keysOnly: true });
    const pages = scope.stage.nodeClient(scope).list(request);
    assert.equal(await tally(pages, ({ entries }) => entries.length), scope.size);
  }),
  grpcProbe('Watch (current values)', streamed, async (scope) => {
    const request = WatchRequest.fromPartial({ keys, includeCurrent: true });
    const events = scope.stage.nodeClient(scope).watch(request);
    assert.equal(await tally(events, ({ changes }) => changes.length, scope.size), scope.size);
  }),
  // The cluster also holds the key with which its readiness is checked.
  grpcProbe('ListEntries', streamed, async (scope) =>
    assert.equal(await tally(scope.stage.nodeClient(scope).listEntries()), scope.size + 1),
  ),
  grpcProbe('ExportEntries (live)', streamed, async (scope) => {
    const pages = scope.stage.nodeClient(scope).exportEntries(undefined, true);
    assert.equal(await tally(pages, ({ length }) => length), scope.size + 1);
  }),
  grpcProbe('Snapshot', streamed, async (scope) => {
    await tally(scope.stage.nodeClient(scope).snapshot(join(scope.folder, 'copy')));
    assert.ok(statSync(join(scope.folder, 'copy', 'data.mdb')).size > scope.size * value.length);
  }),
  httpProbe('GET /v1/keys', streamed, async (scope) =>
    assert.equal(await listOverHttp(scope, prefix), scope.size),
  ),
  httpProbe('POST /quorate.v1.KeyValueService/{method} (List)', streamed, async (scope) => {
    const send = await scope.stage.sender(scope);
    const body = envelope(Buffer.from(JSON.stringify({ prefix })));
    const path = '/quorate.v1.KeyValueService/List';
    assertCount(
      await send(http(path, 'POST', body, 'application/connect+json')),
      prefix,
      scope.size,
    );
  }),
];

const onStoppedNode = [
  commandProbe(
    'compact',
    { ...streamed, prepare: stopFirstNode },
    async ({ quorate, stage, size }) => {
      await quorate(['compact', join(stage.folder, 'n0')]);
      assert.ok(statSync(join(stage.folder, 'n0', 'data.mdb')).size > size * value.length);
    },
  ),
  commandProbe('replica (restart)', { ...streamed, prepare: stopFirstNode }, async (scope) => {
    const { quorate, stage } = scope;
    const port = stage.addresses[0]?.split(':')[1] ?? '';
    const files = [join(stage.folder, 'replicas.txt'), `--data-dir=${join(stage.folder, 'n0')}`];
    await quorate(['replica', 'n0', port, ...files], { until: /"ready"/ });
  }),
];

export const storedKeySuite: Suite = {
  grow: async (stage, factor) => {
    await stage.start();
    await stage.load(stage.scope, keysOf({ prefix, size: sizeAt(whole.usual, factor) }), value);
  },
  probes: [...commands, ...clientCalls, ...requests, ...onStoppedNode],
};
