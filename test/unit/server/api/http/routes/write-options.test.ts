/** The TTLs, preconditions and levels of `/v1/keys`, when they are sent to the other writing routes. */

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { QuorateClient } from '../../../../../../src/client/index.ts';
import type { KeyRequest } from '../../../../../../src/model/request.ts';
import { putGetDeleteRoutes } from '../../../../../../src/server/api/http/routes/put-get-delete-routes.ts';
import { TestCluster } from '../../../../../../src/testing/index.ts';

let cluster: TestCluster;
let client: QuorateClient;
before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

async function send(path: string, body?: object, headers: Record<string, string> = {}) {
  const response = await fetch(`http://${cluster.address('replica0')}${path}`, {
    ...(body ? { method: 'POST', body: JSON.stringify(body) } : { method: 'DELETE' }),
    headers: { 'content-type': 'application/json', 'connect-timeout-ms': '10000', ...headers },
  });
  await response.arrayBuffer();
  return response.status;
}

const ifAbsent = { 'if-none-match': '*' };

describe('/put and /delete', () => {
  it('apply a TTL or an expiry time', async () => {
    const pair = { key: 'timed', value: 'x' };
    assert.equal(await send('/put?ttl=1h', pair), 200);
    assert.equal(Math.ceil((Number(await client.ttl('timed')) - 1_000) / 600_000), 6);
    assert.equal(await send('/put?expire-time=2100-01-01T00:00:00Z', pair), 200);
    assert.equal(await send('/put?ttl=soon', pair), 400);
    assert.equal((await client.getEntry('timed')).expireTimeMs, Date.UTC(2100, 0));
  });

  it('apply preconditions', async () => {
    assert.equal(
      await send('/put?consistency=ONE', { key: 'leader', value: 'ada' }, ifAbsent),
      200,
    );
    assert.equal(await send('/put', { key: 'leader', value: 'bob' }, ifAbsent), 412);
    assert.equal(await send('/delete?key=leader', undefined, { 'if-match': '"other"' }), 412);
    const { value, version } = await client.getEntry('leader');
    assert.equal(value, 'ada');
    assert.equal(await send('/delete?key=leader', undefined, { 'if-match': `"${version}"` }), 200);
    assert.equal(await client.get('leader'), undefined);
  });

  it('accept parameters that ask for nothing', async () => {
    for (const query of ['ttl=never', 'ttl=0s', 'ttl=0&consistency=strong']) {
      assert.equal(await send(`/put?${query}`, { key: query, value: 'x' }), 200);
      assert.equal(await client.ttl(query), Number.POSITIVE_INFINITY);
    }
  });

  it('refuse parameters that are unknown or have no clear meaning', async () => {
    for (const query of [
      'trace=7',
      'ttl=',
      'ttl=NaN',
      'ttl=-1',
      'expire-time=0',
      'consistency=AL',
    ]) {
      assert.equal(await send(`/put?${query}`, { key: query, value: 'x' }), 400, query);
      assert.equal(await client.get(query), undefined);
    }
  });

  it('raise the level, and never lower it', async () => {
    for (const [replicas, expected] of [
      [2, 'QUORUM QUORUM THREE QUORUM ALL'],
      [3, 'QUORUM QUORUM ALL QUORUM ALL'],
      [5, 'QUORUM QUORUM QUORUM QUORUM ALL'],
    ] as const) {
      const levels: string[] = [];
      const write = ({ level }: KeyRequest) => levels.push(level);
      const locateKey = () => ({ preferenceList: Array(replicas) });
      const routes = putGetDeleteRoutes({ put: write, delete: write, locateKey } as never);
      for (const route of routes.filter(({ method }) => method !== 'GET')) {
        const body = Buffer.from(route.method === 'POST' ? '{"key": "a", "value": "x"}' : '');
        for (const consistency of ['ONE', 'TWO', 'THREE', 'QUORUM', 'ALL']) {
          const query = new Map(Object.entries({ key: 'a', consistency }));
          await route.handle({ query, body, headers: {} } as never);
        }
      }
      assert.equal(levels.join(' '), `${expected} ${expected}`);
    }
  });
});

describe('a Connect write', () => {
  const put = '/quorate.v1.KeyValueService/Put';

  it('refuses an option in its URL or headers', async () => {
    const message = { textKey: 'refused', value: 'x' };
    for (const query of ['ttl=1h', 'expire-time=2100-01-01T00:00:00Z', 'consistency=ALL'])
      assert.equal(await send(`${put}?${query}`, message), 400, query);
    for (const name of ['if-match', 'if-none-match', 'if-unmodified-since', 'quorate-expire-time'])
      assert.equal(await send(put, message, { [name]: '*' }), 400, name);
    assert.equal(await client.get('refused'), undefined);
    assert.equal(await send(put, message), 200);
  });

  it('refuses the dry run of a restore', async () => {
    await client.put('restored', 'live');
    const { version } = await client.put('later', 'x');
    const request = { dryRun: true, entries: [{ textKey: 'restored', value: 'new', version }] };
    assert.equal(await send('/quorate.v1.ClusterService/ImportEntries', request), 400);
    assert.equal(await client.get('restored'), 'live');
  });
});
