/** Tests the REST routes for single keys. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(() => api.start());
after(() => api.stop());
beforeEach(() => api.engine.records.clear());

const put = (path: string, body: string | Uint8Array, type?: string, headers = {}) =>
  api.fetch(path, {
    method: 'PUT',
    body,
    headers: { ...(type !== undefined && { 'content-type': type }), ...headers },
  });

describe('/v1/keys/KEY', () => {
  it('round-trips a value with its content type', async () => {
    const samples: readonly (readonly [string, Uint8Array | string, string])[] = [
      ['', 'hello\n', 'text/plain; charset=utf-8'],
      ['', Uint8Array.of(0xff, 0xd8, 0), 'application/octet-stream'],
      ['', Uint8Array.of(0, 0, 0), 'application/octet-stream'],
      ['application/x-www-form-urlencoded', 'a=b', 'text/plain; charset=utf-8'],
      ['text/csv', 'a,b', 'text/plain; charset=utf-8'],
      ['text/html', '<script>', 'text/plain; charset=utf-8'],
      ['application/json', '{ "big": 12345678901234567890 }', 'application/json'],
      ['application/geo+json; charset=utf-8', '[1.50]', 'application/json'],
      ['image/png', 'no picture', 'application/octet-stream'],
      ['', '', 'text/plain; charset=utf-8'],
    ];
    for (const [type, body, expected] of samples) {
      const stored = await put('/v1/keys/a', Buffer.from(body), type);
      assert.equal(stored.status, 204, type);
      const answer = await api.fetch('/v1/keys/a');
      assert.equal(answer.headers.get('content-type'), expected, type);
      assert.deepEqual(Buffer.from(await answer.arrayBuffer()), Buffer.from(body));
      assert.equal(answer.headers.get('etag'), stored.headers.get('etag'));
    }
  });

  it('decodes the key as bytes, percent-encoded or not', async () => {
    const keys: readonly (readonly [string, Uint8Array | string])[] = [
      ['user/42/name', 'user/42/name'],
      ['user%2F42', 'user/42'],
      ['caf%C3%A9', 'café'],
      ['%00%ff', Uint8Array.of(0, 255)],
      ['a+b%20c', 'a+b c'],
      ['a%3Fb%25', 'a?b%'],
      ['7', '7'],
    ];
    for (const [path, key] of keys) {
      await put(`/v1/keys/${path}`, 'x');
      assert.deepEqual(api.engine.asked.at(-1)?.key, Buffer.from(key), path);
    }
  });

  it('accepts a consistency level and a TTL', async () => {
    await put('/v1/keys/a?consistency=one&ttl=1.5h', 'x');
    const request = api.engine.asked.at(-1);
    assert.ok(request !== undefined && 'ttlMs' in request);
    assert.deepEqual([request.level, request.ttlMs], ['ONE', 5_400_000]);
  });

  it('returns 304 for an unchanged version', async () => {
    const { headers } = await put('/v1/keys/a', 'x');
    const etag = headers.get('etag') ?? '';
    const ask = async (tag: string) => {
      const answer = await api.fetch('/v1/keys/a', { headers: { 'if-none-match': tag } });
      return [answer.status, await answer.text()];
    };
    assert.deepEqual(await ask(`"other", W/${etag}`), [304, '']);
    assert.deepEqual(await ask('"other"'), [200, 'x']);
  });

  it('serves HEAD like GET, without the body', async () => {
    await put('/v1/keys/a', 'hello');
    const answer = await api.fetch('/v1/keys/a', { method: 'HEAD' });
    assert.deepEqual([answer.status, answer.headers.get('content-length')], [200, '5']);
    assert.equal(await answer.text(), '');
  });

  it('deletes present and absent keys', async () => {
    await put('/v1/keys/a', 'x');
    for (const _ of [1, 2]) {
      assert.equal((await api.fetch('/v1/keys/a', { method: 'DELETE' })).status, 204);
    }
    const answer = await api.fetch('/v1/keys/a');
    assert.equal(answer.status, 404);
    assert.deepEqual(await answer.json(), {
      code: 'not_found',
      reason: 'NOT_FOUND',
      message: 'the key has no value',
      mayHaveApplied: false,
    });
  });

  it('supports writes conditional on absence, presence or version', async () => {
    const created = await put('/v1/keys/a', '1', undefined, { 'if-none-match': '*' });
    assert.equal(created.status, 201);
    const again = await put('/v1/keys/a', '2', undefined, { 'if-none-match': '*' });
    assert.equal(again.status, 412);
    assert.match(await again.text(), /"reason": "CONDITION_NOT_MET"/);
    const etag = again.headers.get('etag') ?? '';
    assert.equal(etag, created.headers.get('etag'));
    const changed = await put('/v1/keys/a', '3', undefined, { 'if-match': etag });
    assert.equal(changed.status, 204);

    const remove = async (match: string) =>
      (await api.fetch('/v1/keys/a', { method: 'DELETE', headers: { 'if-match': match } })).status;
    assert.equal(await remove(etag), 412);
    assert.equal(await (await api.fetch('/v1/keys/a')).text(), '3');
    assert.equal(await remove(`W/${changed.headers.get('etag')}`), 204);
    assert.equal(await remove('*'), 412);
  });

  it('evaluates If-Match lists on reads and writes', async () => {
    const etag = (await put('/v1/keys/listed', '1')).headers.get('etag');
    const headers = { 'if-match': `"foreign", "0000000000000001-a", ${etag}` };
    const statuses: number[] = [];
    for (const method of ['GET', 'PUT', 'GET', 'PUT', 'DELETE']) {
      statuses.push((await api.fetch('/v1/keys/listed', { method, headers })).status);
    }
    assert.deepEqual(statuses, [200, 204, 412, 412, 412]);
  });

  it('takes the key from the query, or from a target in absolute form', async () => {
    await put('/v1/keys/?key=a//../b', 'kept', undefined, { 'content-encoding': 'Identity' });
    const get = (host: string) =>
      api.send(
        `GET http://${host}/v1/keys/a//../b HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`,
      );
    assert.match(await get('shop.example'), /^HTTP.1.1 200 .*kept$/s);
    assert.match(await get('other.example'), /^HTTP.1.1 403/);
    assert.equal((await api.fetch('/v1/keys/a?key=b')).status, 400);
  });

  it('rejects UTF-16 text instead of serving it as UTF-8', async () => {
    const response = await put(
      '/v1/keys/a',
      Buffer.from('hi', 'utf16le'),
      'text/plain; charset="UTF-16LE"',
    );
    assert.equal(response.status, 400);
  });

  it('accepts text in another charset only if it is ASCII', async () => {
    const statusOf = async (text: string, charset: string) =>
      (await put('/v1/keys/a', text, `text/plain; charset=${charset}`)).status;
    for (const charset of ['GBK', '"ISO-8859-1"'])
      assert.deepEqual([await statusOf('Ŀ¼', charset), await statusOf('a', charset)], [400, 204]);
    for (const charset of ['UTF-8', '"utf8"']) assert.equal(await statusOf('Ŀ¼', charset), 204);
  });

  it('keeps the value if the headers of a PUT do not delimit its body', async () => {
    const send = (rest: string) =>
      api.send(`PUT /v1/keys/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n${rest}`);
    const chunks = 'chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n';
    assert.match(await send('Content-Length: 0\r\n\r\n'), /^HTTP.1.1 204/);
    assert.match(await send(`Transfer-Encoding: ${chunks}`), /^HTTP.1.1 204/);
    await put('/v1/keys/a', 'old');
    const wrong = [
      '\r\n',
      '\r\nabc',
      'Content-Length: 4\r\n\r\néabc',
      `Transfer-Encoding: gzip, ${chunks}`,
    ];
    for (const rest of wrong) {
      assert.match(await send(rest), /^HTTP.1.1 400/, rest);
      assert.equal(await (await api.fetch('/v1/keys/a')).text(), 'old', rest);
    }
  });

  it('rejects a write with an unsupported condition', async () => {
    const wrong: readonly (readonly [string, string, number])[] = [
      ['if-match', 'x', 400],
      ['if-match', '', 400],
      ['if-match', '"x,y"', 412],
      ['if-none-match', '"0000000000000001-a"', 501],
      ['if-unmodified-since', 'Thu, 17 Dec 2026 12:00:00 GMT', 501],
    ];
    for (const [name, value, status] of wrong) {
      for (const method of ['PUT', 'DELETE']) {
        const answer = await api.fetch('/v1/keys/a', { method, headers: { [name]: value } });
        assert.equal(answer.status, status, `${name}: ${value}`);
      }
    }
    const weak = await put('/v1/keys/a?consistency=ONE', 'x', undefined, { 'if-none-match': '*' });
    assert.match(await weak.text(), /needs QUORUM or ALL, not ONE/);
    assert.equal(api.engine.records.size, 0);
  });

  it('rejects a resumed partial upload', async () => {
    const headers = { 'content-range': 'bytes 500-999/1000' };
    const answer = await api.fetch('/v1/keys/a', { method: 'PUT', body: 'the rest', headers });
    assert.equal(answer.status, 400);
    assert.match(await answer.text(), /partial writes are not supported/);
    assert.equal(api.engine.records.size, 0);
  });

  it('explains why a request is invalid', async () => {
    const wrong: readonly (readonly [string, string, string, number, RegExp])[] = [
      ['/v1/keys/', 'x', '', 400, /key has 0 bytes, it must have 1 to 1024/],
      [`/v1/keys/${'k'.repeat(1_025)}`, 'x', '', 400, /key has 1025 bytes/],
      ['/v1/keys/50%', 'x', '', 400, /write %25 for it/],
      ['/v1/keys/a?consistency=MOST', 'x', '', 400, /use ONE, TWO, THREE, QUORUM, ALL/],
      ['/v1/keys/a?ttl=soon', 'x', '', 400, /such as 500ms, 2s, 10m or 1h30m/],
      ['/v1/keys/a?ttl=4000d', 'x', '', 400, /at most 3,650 days/],
      ['/v1/keys/a?tlt=1h', 'x', '', 400, /unknown parameter \\"tlt\\".*takes consistency, ttl/],
      ['/v1/keys/a?ttl=1h&ttl=2h', 'x', '', 400, /ttl is given twice/],
      ['/v1/keys/a', '{', 'application/json', 400, /the value is not JSON: /],
      [
        '/v1/keys/a',
        'x',
        'multipart/form-data; boundary=x',
        400,
        /multipart bodies are not supported/,
      ],
      ['/v1/keys/a', 'x'.repeat(1024 * 1024 + 1), '', 413, /exceeds the limit of 1048576 bytes/],
    ];
    for (const [path, body, type, status, message] of wrong) {
      const answer = await put(path, body, type);
      const text = await answer.text();
      assert.match(text, message);
      assert.equal(answer.status, status, text);
    }
    const latin1 = await put('/v1/keys/a', Uint8Array.of(0xe9), 'text/plain');
    assert.match(await latin1.text(), /send other encodings as application\/octet-stream/);
    assert.equal(api.engine.records.size, 0);
  });
});
