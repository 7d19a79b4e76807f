import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import type { UsageReport } from '../../../src/cli/usage/usage-tally.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { runCli } from '../../support/processes.ts';

describe('quorate usage', () => {
  let cluster: TestCluster;
  let server: string;
  const output = async (line: string) =>
    (await runLine(clientCommands, line, { server, timeout: '30s' })).stdout;
  const report = async (words = ''): Promise<UsageReport> =>
    JSON.parse(await output(`usage -o json ${words}`.trim()));

  before(async () => {
    cluster = await TestCluster.start({ nodes: 2 });
    server = ['replica0', 'replica1'].map((name) => cluster.address(name)).join();
    const client = await cluster.connect({ timeoutMs: 30_000 });
    for (const key of ['7', 'app9z', 'app:', 'app:a:1', 'app;', '\u001b[2J:x'])
      await client.put(key, 'é');
    for (const key of [[0], [0, 0], [0xff]]) await client.put(Buffer.from(key), Buffer.alloc(5));
    await client.put('app:a:2', 'x'.repeat(2_000), { ttlMs: 3_600_000 });
    await client.delete('app:b/1');
    await fetch(`http://${cluster.address('replica0')}/v1/keys/json`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: '{ "price": 1.10 }',
    });
  });
  after(() => cluster.stop());

  it('has the totals of an export', async () => {
    const { stdout } = await runCli(['export', '-s', server]);
    const lines = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const sizes = lines
      .filter(({ tombstone }) => !tombstone)
      .map(({ key, kind, value, text = value }) => {
        const keyBytes = key.startsWith('hex:') ? (key.length - 4) / 2 : key.length;
        return keyBytes + Buffer.byteLength(text, kind === 'bytes' ? 'base64' : 'utf8');
      });
    const { keys, bytes, tombstones } = (await report()).total;
    assert.deepEqual([keys, keys + tombstones], [11, lines.length]);
    assert.equal(
      bytes,
      sizes.reduce((sum, size) => sum + size),
    );
  });

  it('groups the keys under a prefix by their next segment', async () => {
    assert.deepEqual((await output('usage app: --limit 2')).split('\n'), [
      'prefix   keys  bytes  keys without TTL  bytes without TTL  tombstones',
      'app:a:   2     2,016  50%               <1%                0',
      'app:b/   0     0      -                 -                  1',
      '(other)  1     6      100%              100%               0',
      '(total)  3     2,022  67%               <1%                1',
      '',
      'largest keys  bytes  TTL',
      'app:a:2       2,007  yes',
      'app:a:1       9      no',
    ]);
    assert.equal(await output('usage app:a: -o raw'), '(total)\t2\t2016\t1\t9\t0');
  });

  for (const [prefix, expected] of Object.entries({
    7: ['7'],
    absent: [],
    'hex:00': ['hex:0000', 'hex:00'],
    'hex:0000': ['hex:0000'],
    'hex:ff': ['hex:ff'],
  })) {
    it(`finds exactly the keys under ${prefix}`, async () => {
      const { largestKeys } = await report(prefix);
      assert.deepEqual(
        largestKeys.map(({ key }) => key),
        expected,
      );
    });
  }

  it('prints no control characters from keys or prefixes', async () => {
    assert.doesNotMatch(await output('usage --limit 20'), /[^\P{Cc}\n]/u);
  });

  it('counts each key once if its coordinator fails', async (context) => {
    const expected = await report();
    const { exportEntries } = NodeClient.prototype;
    async function* failMidway(this: NodeClient) {
      for await (const entries of exportEntries.call(this)) {
        yield entries.slice(0, 3);
        throw new QuorateError('CONNECTION_FAILED', { reason: 'reset' });
      }
    }
    context.mock.method(NodeClient.prototype, 'exportEntries', failMidway, { times: 1 });
    assert.deepEqual(await report(), expected);
  });
});
