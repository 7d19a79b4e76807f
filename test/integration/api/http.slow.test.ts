/** The HTTP API of a real cluster, tested with curl and buf. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { TestCluster } from '../../../src/testing/index.ts';
import { startCluster, temporaryFolder } from '../../support/processes.ts';
import { skipWithoutTool } from '../../support/requirements.ts';
import { seededBytes } from '../../support/seed.ts';

const run = promisify(execFile);
const buf = fileURLToPath(new URL('../../../../node_modules/.bin/buf', import.meta.url));
const skip = skipWithoutTool('curl');

let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.start();
});
after(() => cluster.stop());

/** Runs curl; `URL` at the beginning of an argument stands for a node. */
async function curl(node: string, ...args: readonly string[]): Promise<string> {
  const url = `http://${cluster.address(node)}`;
  const all = ['--silent', '--show-error', ...args.map((each) => each.replace(/^URL/, url))];
  return (await run('curl', all)).stdout;
}

describe('curl', { skip }, () => {
  it('stores a file, and gets the same bytes from any node over either version of HTTP', async (context) => {
    const folder = temporaryFolder();
    try {
      const [photo, copy] = ['photo.jpg', 'copy.jpg'].map((name) => join(folder.path, name));
      assert.ok(photo !== undefined && copy !== undefined);
      writeFileSync(photo, seededBytes(1024 * 1024));
      const hasHttp2 = (await run('curl', ['--version'])).stdout.includes('HTTP2');
      const versions = [
        ['--http1.1', false],
        ['--http2-prior-knowledge', skipWithoutTool('curl with HTTP/2', hasHttp2)],
      ] as const;
      // curl waits for 100 Continue before sending a file this large.
      for (const [index, [version, skipVersion]] of versions.entries()) {
        await context.test(version, { skip: skipVersion }, async () => {
          const path = `URL/v1/keys/photo${index}?consistency=ALL`;
          const put = await curl('replica0', version, '-w', '%{http_code}', '-T', photo, path);
          assert.equal(put, '204');
          await curl('replica1', version, '-o', copy, path);
          assert.deepEqual(readFileSync(copy), readFileSync(photo), version);
        });
      }
      writeFileSync(photo, 'x', { flag: 'a' });
      assert.match(
        await curl('replica0', '-T', photo, 'URL/v1/keys/a'),
        /exceeds the limit of 1048576 bytes/,
      );
    } finally {
      folder.remove();
    }
  });

  it('interoperates with the client in both directions', async () => {
    const client = await cluster.connect();
    await client.put('greeting', 'hello');
    assert.equal(await curl('replica2', 'URL/v1/keys/greeting'), 'hello');
    const type = ['-H', 'content-type: application/json'];
    await curl('replica1', '-X', 'PUT', ...type, '-d', '{"count": 2}', 'URL/v1/keys/cart%3A7');
    assert.deepEqual(await client.get('cart:7'), { count: 2 });
    const body = '{"key": "old", "value": "pair"}';
    assert.equal(
      await curl('replica1', ...type, '-d', body, 'URL/put'),
      '{"key":"old","value":"pair"}\n',
    );
    assert.equal(await curl('replica3', 'URL/get?key=old'), '{"key":"old","value":"pair"}\n');
  });
});

it('lets exactly one concurrent create succeed across nodes', async () => {
  const statuses = await Promise.all(
    Array.from({ length: 12 }, async (_, index) => {
      const node = cluster.address(`replica${index % 4}`);
      const headers = { 'if-none-match': '*' };
      const request = { method: 'PUT', body: `${index}`, headers };
      return (await fetch(`http://${node}/v1/keys/leader`, request)).status;
    }),
  );
  const applied = statuses.filter((status) => status === 201);
  assert.deepEqual([applied.length, new Set(statuses)], [1, new Set([201, 412])]);
});

it('buf curl needs no flags', async () => {
  const call = async (method: string, data: string) => {
    const url = `http://${cluster.address('replica0')}/quorate.v1.${method}`;
    return (await run(buf, ['curl', '-d', data, url])).stdout;
  };
  await call('KeyValueService/Put', '{"text_key": "a", "value": "from buf"}');
  assert.match(await call('KeyValueService/Get', '{"text_key": "a"}'), /"value": "from buf"/);
  assert.match(await call('ClusterService/ListEntries', '{"limit": 1}'), /"entries": \[/);
});

it('a node accepts a host name that the operator allowed', { skip }, async () => {
  const shop = await startCluster({
    nodes: 1,
    args: ['--allowed-hosts', 'shop.example,b.example'],
  });
  try {
    const ask = async (host: string) => {
      const url = `http://${shop.address('replica0')}/none`;
      const args = ['-s', '-o', '/dev/null', '-w', '%{http_code}', '-H', `Host: ${host}:80`, url];
      return (await run('curl', args)).stdout;
    };
    assert.deepEqual(await Promise.all(['b.example', 'evil.example'].map(ask)), ['404', '403']);
  } finally {
    await shop.stop();
  }
});

it('a node without a quorum reports the error and a retry delay', async () => {
  const key = 'somewhere';
  const [first = '', ...others] = cluster.replicasOf(key);
  for (const other of others) await cluster.kill(other);
  const answer = await fetch(`http://${cluster.address(first)}/v1/keys/${key}`);
  assert.equal(answer.status, 503);
  assert.equal(answer.headers.get('retry-after'), '1');
  assert.match(await answer.text(), /"reason": "NOT_ENOUGH_REPLICAS"/);
  const ready = await fetch(`http://${cluster.address(first)}/readyz`);
  assert.equal(ready.status, 200);
  for (const other of others) await cluster.restart(other);
});
