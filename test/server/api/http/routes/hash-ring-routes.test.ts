/** The endpoints of the hash-ring store, for its clients. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { HttpDoor } from '../../../../support/http-door.ts';

const door = new HttpDoor();
before(() => door.start());
after(() => door.stop());

const put = (body: string) => {
  const headers = { 'content-type': 'application/json' };
  return door.fetch('/put', { method: 'POST', body, headers });
};

it('puts, gets and deletes pairs', async () => {
  for (const value of ['hello', { a: [1, null] }, false]) {
    const pair = { key: 'a b', value };
    assert.deepEqual(await (await put(JSON.stringify(pair))).json(), pair);
    assert.deepEqual(await (await door.fetch('/get?key=a+b')).json(), pair);
  }
  const deleted = await door.fetch('/delete?key=a%20b', { method: 'DELETE' });
  assert.deepEqual(await deleted.json(), { key: 'a b' });
  assert.equal((await door.fetch('/get?key=a%20b')).status, 404);
});

it('takes the number 7 for the key "7"', async () => {
  await put('{"key": 7, "value": "x"}');
  assert.deepEqual(await (await door.fetch('/get?key=7')).json(), { key: '7', value: 'x' });
});

it('refuses what is no pair', async () => {
  for (const body of ['[]', 'null', '{"key": "a"}', '{"key": "a", "value": 1, "ttl": 5}', '{']) {
    const answer = await put(body);
    assert.equal(answer.status, 400, body);
  }
  assert.equal((await door.fetch('/get')).status, 400);
});

it('says where a value of bytes is', async () => {
  await door.fetch('/v1/keys/a%2Fb', { method: 'PUT', body: Uint8Array.of(0xff) });
  const answer = await door.fetch('/get?key=a/b');
  assert.equal(answer.status, 406);
  assert.match(await answer.text(), /GET \/v1\/keys\/a%2Fb/);
});
