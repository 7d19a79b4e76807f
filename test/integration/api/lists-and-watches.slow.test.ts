/** Lists and watches through the public gRPC API, with messages written as JSON. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { callInJson } from '../../support/client/call-rpc.ts';

interface Entry {
  readonly textKey: string;
  readonly found: boolean;
  readonly value?: string;
}

let cluster: TestCluster;
let target: string;

before(async () => {
  cluster = await TestCluster.start();
  target = cluster.address('replica0');
});
after(() => cluster.stop());

function call(method: string, request: unknown): AsyncIterable<unknown> {
  return callInJson(`KeyValueService/${method}`, request, { target, timeoutMs: 5_000 });
}

async function put(textKey: string, value: string): Promise<void> {
  for await (const _ of call('Put', { textKey, value }));
}

describe('a list', () => {
  it('returns the keys under a prefix in order, excluding deleted keys', async () => {
    for (const key of ['list:b', 'list:a', 'list:c', 'lisu', 'lis']) await put(key, key);
    for await (const _ of call('Delete', { textKey: 'list:b' }));
    const found: Entry[] = [];
    for await (const part of call('List', { prefix: 'list:' })) {
      found.push(...(part as { readonly entries: readonly Entry[] }).entries);
    }
    const seen = found.map(({ textKey, value }) => `${textKey}=${value}`);
    assert.deepEqual(seen, ['list:a=list:a', 'list:c=list:c']);
  });
});

describe('a watch', () => {
  it('sends the current state, then changes', async () => {
    await put('watch:a', '1');
    const seen: string[] = [];
    const watch = call('Watch', { prefix: 'watch:', includeCurrent: true });
    for await (const news of watch) {
      const { changes = [], isCurrent } = news as {
        changes?: readonly Entry[];
        isCurrent: boolean;
      };
      seen.push(...changes.map(({ textKey, value = 'gone' }) => `${textKey}=${value}`));
      if (isCurrent && seen.length === 1) await put('watch:b', '2');
      if (seen.length === 2) for await (const _ of call('Delete', { textKey: 'watch:a' }));
      if (seen.length === 3) break;
    }
    assert.deepEqual(seen, ['watch:a=1', 'watch:b=2', 'watch:a=gone']);
  });
});
