import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { type ProcessCluster, runCli, startCluster } from '../../support/processes.ts';

describe('large values', () => {
  let cluster: ProcessCluster;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
  });
  after(() => cluster.stop());

  it('do not abort a listing of entries', async () => {
    const client = cluster.client('replica0');
    for (const [key, length] of [
      ['aa', 1],
      ['bb', 600 * 1024],
      ['cc', 1],
    ] as const) {
      await client.put(key, { kind: 'bytes', bytes: new Uint8Array(length) });
    }
    const keys = [];
    for await (const { key } of client.listEntries()) keys.push(key);
    assert.deepEqual(keys, ['aa', 'bb', 'cc']);
  });

  it('are rejected as invalid if their encoding would fill a message', async () => {
    const client = cluster.client('replica0', { timeoutMs: 10_000 });
    // 11 bytes of google.protobuf.Value each: within a few bytes of the 4 MiB that a message has.
    const json = new Array<number>(381_298).fill(0);
    await assert.rejects(client.put('json', { kind: 'json', json }), { code: 'INVALID_VALUE' });
    assert.equal((await client.get('json')).value, undefined);
  });

  it('are returned as their JSON text on request, and only if they are JSON', async () => {
    const origin = `http://${cluster.address('replica0')}`;
    const headers = { 'content-type': 'application/json' };
    const body = '{"b": 1.50, "a": [true]}';
    await fetch(`${origin}/v1/keys/a-document`, { method: 'PUT', headers, body });
    await fetch(`${origin}/v1/keys/a-text`, { method: 'PUT', body });
    const get = async (request: object) => {
      const init = { method: 'POST', headers, body: JSON.stringify(request) };
      const response = await fetch(`${origin}/quorate.v1.KeyValueService/Get`, init);
      const { value, json, valueIsJson } = (await response.json()) as Record<string, unknown>;
      return [value ?? json, valueIsJson];
    };
    const parsed = JSON.parse(body);
    for (const explain of [false, true]) {
      const asText = { jsonAsText: true, explain };
      assert.deepEqual(await get({ textKey: 'a-document', explain }), [parsed, undefined]);
      assert.deepEqual(await get({ textKey: 'a-document', ...asText }), [body, true]);
      assert.deepEqual(await get({ textKey: 'a-text', ...asText }), [body, undefined]);
      assert.deepEqual(await get({ textKey: 'absent', ...asText }), [undefined, undefined]);
    }
    const { value } = await cluster.client('replica0').get('a-document');
    assert.deepEqual(value, { kind: 'json', json: parsed, text: body });
  });

  it('can be listed, exported and imported as JSON that takes seven times its length', async () => {
    const client = cluster.client('replica0', { timeoutMs: 10_000 });
    const digits = new Array<number>(250_000).fill(0);
    const keys = ['digits:1', 'digits:2', 'digits:3'];
    for (const key of keys) await client.put(key, { kind: 'json', json: digits });
    const listed = [];
    for await (const { key } of client.listEntries()) listed.push(key);
    assert.deepEqual(listed.slice(-3), keys);
    const file = join(cluster.folder.path, 'all.ndjson');
    const flags = ['-s', cluster.address('replica0')];
    assert.equal((await runCli(['export', file, ...flags])).code, 0);
    const imported = await runCli(['import', file, '--prefix', 'digits:', '-o', 'raw', ...flags]);
    assert.match(imported.stdout, /^3\t/, imported.stderr);
  });
});
