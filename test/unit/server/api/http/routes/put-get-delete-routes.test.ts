/** Tests the minimal JSON interface: `/put`, `/get` and `/delete`. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(() => api.start());
after(() => api.stop());

const put = (body: string) => {
  const headers = { 'content-type': 'application/json' };
  return api.fetch('/put', { method: 'POST', body, headers });
};

it('puts, gets and deletes pairs', async () => {
  for (const value of ['hello', { a: [1, null] }, false]) {
    const pair = { key: 'a b', value };
    assert.deepEqual(await (await put(JSON.stringify(pair))).json(), pair);
    assert.deepEqual(await (await api.fetch('/get?key=a+b')).json(), pair);
  }
  const deleted = await api.fetch('/delete?key=a%20b', { method: 'DELETE' });
  assert.deepEqual(await deleted.json(), { key: 'a b' });
  assert.equal((await api.fetch('/get?key=a%20b')).status, 404);
});

it('treats the number 7 as the key "7"', async () => {
  await put('{"key": 7, "value": "x"}');
  assert.deepEqual(await (await api.fetch('/get?key=7')).json(), { key: '7', value: 'x' });
});

it('rejects a body that is not a key-value pair', async () => {
  for (const body of ['[]', 'null', '{"key": "a"}', '{"key": "a", "value": 1, "ttl": 5}', '{']) {
    const response = await put(body);
    assert.equal(response.status, 400, body);
  }
  assert.equal((await api.fetch('/get')).status, 400);
});

it('points to the REST route for a binary value', async () => {
  await api.fetch('/v1/keys/a%2Fb', { method: 'PUT', body: Uint8Array.of(0xff) });
  const response = await api.fetch('/get?key=a/b');
  assert.equal(response.status, 406);
  assert.match(await response.text(), /GET \/v1\/keys\/a%2Fb/);
});

it('refuses ttl=0 beside an expiry time in a header', async () => {
  const headers = {
    'content-type': 'application/json',
    'quorate-expire-time': '2030-01-31T12:00:00Z',
  };
  const body = '{"key": "timed", "value": "x"}';
  assert.equal((await api.fetch('/put?ttl=0', { method: 'POST', body, headers })).status, 400);
  assert.equal((await api.fetch('/get?key=timed')).status, 404);
});
