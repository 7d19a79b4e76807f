/**
 * The keys that all probes share. They form 2,000 equal slices, named so that `key:0:` selects half
 * of the keys, `key:0:0:` a tenth, and `key:0:0:000:` one slice.
 */
import assert from 'node:assert/strict';
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import type { RunScope } from '../../../bench/support/run-scope.ts';
import { say } from '../../../src/cli/framework/terminal.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import type { ImportedEntry } from '../../../src/client/transport/responses.ts';
import { clockAtMs, formatVersion } from '../../../src/model/version.ts';
import type { PlainValue } from '../../../src/wire/value-proto.ts';
import { ObservedCluster } from './observed-cluster.ts';

export const sliceCount = 2_000;
export const smallValue = { kind: 'text', text: 'v'.repeat(100) } as const;
export const restoring = { asNew: false, overwrite: false, dryRun: false } as const;
const batchKeys = 500;

export function slicePrefix(slice: number): string {
  const [half, tenth] = [Math.floor(slice / 1_000), Math.floor(slice / 200) % 5];
  return `key:${half}:${tenth}:${padded(slice % 200, 3)}:`;
}

/** The key at an index, in byte order. */
export function keyAt(index: number, keys: number): string {
  return `${slicePrefix(Math.floor((index * sliceCount) / keys))}${padded(index, 7)}`;
}

export function padded(index: number, digits: number): string {
  return String(index).padStart(digits, '0');
}

export function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** Records as an export made at `writeTimeMs` would contain them. */
export function recordsOf(
  keys: readonly string[],
  writeTimeMs: number,
  value: PlainValue = smallValue,
): readonly ImportedEntry[] {
  const version = formatVersion({ clock: clockAtMs(writeTimeMs), node: 'n0' });
  const record = { value, version, writeTimeMs, expireTimeMs: undefined };
  return keys.map((key) => ({ key, ...record }));
}

/** Loads ascending keys through the restore path, which is the fastest. */
export async function restoreKeys(
  { clock, signal }: RunScope,
  clients: readonly NodeClient[],
  count: number,
  keyOf: (index: number) => string,
  value?: PlainValue,
): Promise<void> {
  let next = 0;
  const send = async (client: NodeClient): Promise<void> => {
    while (next < count) {
      signal.throwIfAborted();
      const keys = times(Math.min(batchKeys, count - next), () => keyOf(next++));
      const outcomes = await client.importEntries(
        recordsOf(keys, clock.realtimeMs(), value),
        restoring,
      );
      assert.deepEqual(new Set(outcomes), new Set(['stored']));
    }
  };
  await Promise.all(clients.map(send));
}

/** Creates the data directories of a loaded cluster. `folder` appears only once it is complete. */
export async function loadDataset(
  scope: RunScope,
  {
    folder,
    ports,
    keys,
  }: { readonly folder: string; readonly ports: readonly number[]; readonly keys: number },
): Promise<void> {
  say(`bench: loading ${keys} keys`);
  const partial = `${folder}.partial`;
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  const cluster = new ObservedCluster(scope.clock, partial, ports);
  const clients = cluster.addresses.map((address) => new NodeClient(address));
  try {
    await cluster.start();
    await restoreKeys(scope, clients, keys, (index) => keyAt(index, keys));
    assert.equal([...cluster.incidents].join(), '');
  } finally {
    for (const client of clients) client.close();
    await cluster.stop();
  }
  renameSync(partial, folder);
}
