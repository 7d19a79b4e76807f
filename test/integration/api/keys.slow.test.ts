/** Every API and key representation resolves to the same key. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { Key } from '../../../src/client/keys/key-view.ts';
import { QuorateClient } from '../../../src/client/quorate-client.ts';
import { type ProcessCluster, runCli, startCluster } from '../../support/processes.ts';

describe('a key', () => {
  let cluster: ProcessCluster;
  let client: QuorateClient;
  const run = async (words: readonly string[], input?: string) => {
    const server = words[0] === 'console' ? [] : ['-s'];
    const given = input === undefined ? {} : { input };
    return runCli([...words, ...server, cluster.address('replica1')], given);
  };
  const rpc = (method: string, request: object) =>
    run(['rpc', `KeyValueService/${method}`, JSON.stringify(request)]);

  before(async () => {
    cluster = await startCluster();
    client = await QuorateClient.connect(`quorate://${cluster.address('replica0')}`);
  });
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  it('that is numeric is the same key in every API and representation', async () => {
    const bytes = Buffer.from('7');
    const writes: Readonly<Record<string, (value: string) => Promise<unknown>>> = {
      'client.put(7)': (value) => client.put(7, value),
      "client.put('7')": (value) => client.put('7', value),
      'client.put(bytes)': (value) => client.put(bytes, value),
      'quorate put 7': (value) => run(['put', '7', value]),
      'quorate put hex:37': (value) => run(['put', 'hex:37', value]),
      'the console': (value) => run(['console'], `put 7 "${value}"`),
      '{"key": 7}': (value) => rpc('Put', { key: 7, value }),
      '{"text_key": "7"}': (value) => rpc('Put', { text_key: '7', value }),
      '{"raw_key": "Nw=="}': (value) => rpc('Put', { raw_key: bytes.toString('base64'), value }),
    };
    const spellings: readonly Key[] = [7, '7', bytes];
    for (const [path, write] of Object.entries(writes)) {
      await write(path);
      for (const key of spellings) assert.equal(await client.get(key), path);
    }
    const last = '{"raw_key": "Nw=="}';
    assert.equal((await run(['get', '7'])).stdout, `${last}\n`);
    assert.equal(JSON.parse((await rpc('Get', { key: 7 })).stdout).value, last);
    assert.match((await run(['entries', '-o', 'raw'])).stdout, /^7\t[^\n]+\n$/);
    const { stdout } = await run(['locate', '7', '-o', 'json']);
    assert.equal(JSON.parse(stdout).token, 7);
  });
  it('is distributed evenly across nodes along with similar keys', async () => {
    const keys = Array.from({ length: 2_000 }, (_, index) => `user:${index + 1}`);
    await Promise.all(keys.map((key) => client.put(key, 'x', { timeoutMs: 20_000 })));
    await client.delete(7);
    for (const name of cluster.names) {
      const { entries } = await cluster.client(name).describeCluster();
      // Each of four nodes holds three quarters of the keys.
      assert.ok(entries > 1_200 && entries < 1_800, `${name} holds ${entries}`);
    }
  });

  it('from a legacy export that encoded numbers as bytes is found by its number', async () => {
    const file = fileURLToPath(
      new URL('../../../../test/fixtures/export-with-number-keys.ndjson', import.meta.url),
    );
    const { code, stdout, stderr } = await run(['import', file, '-o', 'json']);
    const { stored, kept } = JSON.parse(stdout);
    assert.deepEqual([code, stored + kept], [0, 14], stderr);
    const former: readonly (readonly [Key, string])[] = [
      [63, 'the number 63'],
      ['97', 'the letter a'],
      ['256', 'the text 256'],
      ['hex:00', 'a text that looks like bytes'],
      ['a', 'the letter a'],
      [200, 'the number 200'],
      ['text:200', 'the text 200, newer'],
    ];
    for (const [key, value] of former) assert.equal(await client.get(key), value);
    assert.match(stderr, /line 3: the text key 200 collides .* imported as text:200/);
  });
});
