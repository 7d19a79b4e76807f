/** The TTLs, preconditions and levels of `/v1/keys`, when they are sent to the other writing routes. */

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { QuorateClient } from '../../../../../src/client/index.ts';
import type { KeyRequest } from '../../../../../src/model/request.ts';
import { hashRingRoutes } from '../../../../../src/server/api/http/routes/hash-ring-routes.ts';
import { envelope } from '../../../../../src/server/api/request/envelopes.ts';
import { TestCluster } from '../../../../../src/testing/index.ts';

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
    for (const query of [
      'trace=7',
      'ttl=&consistency=',
      'ttl=never',
      'ttl=Infinity',
      'ttl=+Inf',
      'ttl=NaN',
      'expire-time=Infinity',
      'ttl=0&consistency=strong',
    ]) {
      assert.equal(await send(`/put?${query}`, { key: query, value: 'x' }), 200);
      assert.equal(await client.ttl(query), Number.POSITIVE_INFINITY);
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
      const routes = hashRingRoutes({ put: write, delete: write, locateKey } as never);
      const body = Buffer.from('{"key": "a", "value": "x"}');
      for (const route of routes.filter(({ method }) => method !== 'GET')) {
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
  const time = '2100-01-01T00:00:00Z';
  for (const [query, headers, fields] of [
    ['ttl=1h', {}, { ttl: '3600s' }],
    [`expire-time=${time}`, {}, { expireTime: time }],
    ['ttl=3600', {}, { ttl: '3600s' }],
    [`expire-time=${Date.parse(time)}`, {}, { expireTime: time }],
    ['consistency=ALL', {}, { consistency: 'ALL' }],
    ['consistency=QUORUM', {}, { consistency: 'QUORUM' }],
    ['consistency=ONE&trace=7', ifAbsent, { consistency: 'QUORUM', ifAbsent: true }],
  ] as const) {
    it(`accepts ?${query} ${Object.keys(headers)} only if its message asks for the same`, async () => {
      const message = { textKey: query, value: 'x', consistency: 'ONE' };
      assert.equal(await send(`${put}?${query}`, message, headers), 400);
      assert.equal(await client.get(query), undefined);
      assert.equal(await send(`${put}?${query}`, { ...message, ...fields }, headers), 200);
      assert.equal(await client.get(query), 'x');
    });
  }

  it('prefers the expiry of its message to that of its URL', async () => {
    const message = { textKey: 'timed', value: 'x', expireTime: time };
    for (const query of ['ttl=1m', 'ttl=60', 'ttl=soon', 'expire-time=2099-01-01T00:00:00Z']) {
      assert.equal(await send(`${put}?${query}`, message), 200, query);
      assert.equal((await client.getEntry('timed')).expireTimeMs, Date.parse(time));
    }
  });

  it('accepts a TTL in the URL of a call that stores nothing new', async () => {
    const call = (method: string, message: object) =>
      send(`/quorate.v1.KeyValueService/${method}?ttl=1h`, { textKey: 'old', ...message });
    await client.put('old', 'x', { ttlMs: 60_000 });
    assert.equal(await call('Expire', { persist: true }), 200);
    assert.equal(await call('Delete', {}), 200);
    assert.equal(await call('Increment', {}), 400);
    assert.equal(await client.get('old'), undefined);
  });

  it('refuses a lease that would not last as long as only its URL asks', async () => {
    const acquire = async (name: string, query: string, fields = {}) => {
      const url = `http://${cluster.address('replica0')}/quorate.v1.LockService/Acquire?${query}`;
      const body = envelope(Buffer.from(JSON.stringify({ name, noWait: true, ...fields })));
      const headers = { 'content-type': 'application/connect+json' };
      return (await fetch(url, { method: 'POST', headers, body })).text();
    };
    assert.match(await acquire('a', 'ttl=1h'), /does not read ttl/);
    assert.match(await acquire('a', 'ttl=1h', { ttl: '60s' }), /"lease"/);
    assert.match(await acquire('b', 'ttl=30s'), /"lease"/);
    assert.match(await acquire('c', 'ttl=30'), /unit/);
  });

  it('refuses the dry run of a restore', async () => {
    await client.put('restored', 'live');
    const { version } = await client.put('later', 'x');
    const request = { dryRun: true, entries: [{ textKey: 'restored', value: 'new', version }] };
    assert.equal(await send('/quorate.v1.ClusterService/ImportEntries', request), 400);
    assert.equal(await client.get('restored'), 'live');
  });
});
