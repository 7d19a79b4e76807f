/** Tests behavior shared by all routes: cross-site protection, limits and errors. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, afterEach, before, describe, it } from 'node:test';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { responseQuotaBytesMax } from '../../../../../../src/base/limits.ts';
import { QuorateError } from '../../../../../../src/base/quorate-error.ts';
import { Delivery } from '../../../../../../src/server/api/request/response-quota.ts';
import { fakeConnection } from '../../../../../support/network/fake-connection.ts';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(() =>
  api.start([
    {
      method: 'GET',
      path: '/broken',
      summary: 'always fails',
      responses: {},
      handle: () => {
        throw new Error('a bug');
      },
    },
  ]),
);
after(() => api.stop());
afterEach(() => {
  api.engine.instead = undefined;
});

/** Sends a raw request, because fetch overrides the Host header. */
const request = (line: string, headers: Record<string, string>, body = '') => {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return api.send(`${line} HTTP/1.1\r\n${lines.join('')}Connection: close\r\n\r\n${body}`);
};

describe('other websites', () => {
  it('cannot write with requests that need no CORS preflight', async () => {
    const paths = [
      '/put',
      '/quorate.v1.KeyValueService/Put',
      '/quorate.v1.ClusterService/DropHints',
    ];
    const body = JSON.stringify({ key: 'a', value: 'x' });
    for (const path of paths) {
      for (const type of [
        'text/plain',
        'application/x-www-form-urlencoded',
        'multipart/form-data',
      ]) {
        const headers = { 'content-type': `${type}; a=application/json` };
        const answer = await api.fetch(path, { method: 'POST', body, headers });
        assert.equal(answer.status, 415, `${path} ${type}`);
      }
      // A browser sends a Blob without a type.
      const untyped = await api.fetch(path, { method: 'POST', body: new Blob([body]) });
      assert.equal(untyped.status, 415);
      assert.equal((await api.fetch(`${path}?key=a&value=x`)).status, 405);
    }
    assert.equal((await api.fetch('/delete?key=a')).status, 405);
    assert.deepEqual(api.engine.asked, []);
  });

  it('are denied in CORS preflights', async () => {
    const answer = await api.fetch('/v1/keys/a', {
      method: 'OPTIONS',
      headers: { origin: 'http://evil.example', 'access-control-request-method': 'PUT' },
    });
    assert.equal(answer.headers.get('allow'), 'GET, HEAD, PUT, PATCH, DELETE');
    for (const [name] of answer.headers) assert.doesNotMatch(name, /^access-control/);
  });

  it('cannot use DNS rebinding', async () => {
    const asked = (host: string, path = '/v1/keys/a') => request(`GET ${path}`, { host });
    for (const host of [
      '127.0.0.1:9090',
      '[::1]:9090',
      '10.0.0.7',
      'LocalHost:9090',
      'localhost.:80',
      'node0.example:9090',
      'shop.example',
    ]) {
      assert.match(await asked(host), /^HTTP\/1.1 404 /, host);
    }
    for (const host of [
      'evil.example:9090',
      '127.0.0.1.evil.example',
      'localhost.evil.example',
      '',
    ]) {
      const answer = await asked(host);
      assert.match(answer, /^HTTP\/1.1 403 .*PERMISSION_DENIED/s, host);
      assert.match(answer, /--allowed-hosts/);
    }
    // Load balancers may probe under any host name; probes reveal no data.
    assert.match(await asked('evil.example', '/readyz'), /^HTTP\/1.1 200 .*ok\n$/s);
  });
});

describe('a probe', () => {
  it('answers OPTIONS as it answers GET', async (context) => {
    context.after(() => {
      api.engine.health.isReady = true;
    });
    for (const [path, isReady, status] of [
      ['/healthz', false, 200],
      ['/readyz', true, 200],
      ['/readyz', false, 503],
      ['/readyz?consistency=QUORUM&relative=true', false, 503],
      ['/readyz?consistency=MOST', true, 400],
    ] as const) {
      api.engine.health.isReady = isReady;
      const expected = new RegExp(`^HTTP/1.1 ${status} `);
      for (const method of ['GET', 'OPTIONS']) {
        // HAProxy sends HTTP/1.0 without a Host header by default.
        assert.match(await api.send(`${method} ${path} HTTP/1.0\r\n\r\n`), expected);
        const response = await request(`${method} ${path}`, { host: 'balancer.example' });
        assert.match(response, expected);
        assert.doesNotMatch(response, /access-control/i);
      }
    }
  });

  it('is the only kind of route that OPTIONS runs', async () => {
    for (const path of ['/metrics', '/broken']) {
      const { status, headers } = await api.fetch(path, { method: 'OPTIONS' });
      assert.deepEqual([status, headers.get('allow')], [204, 'GET, HEAD']);
    }
  });
});

describe('a body', () => {
  it('is rejected before upload if Content-Length exceeds the limit', async () => {
    const headers = { host: '1.1.1.1', expect: '100-continue' };
    const long = await request('PUT /v1/keys/a', { ...headers, 'content-length': '1048577' });
    assert.match(long, /^HTTP\/1.1 413 /);
    const short = await request('PUT /v1/keys/a', { ...headers, 'content-length': '2' }, 'hi');
    assert.match(short, /^HTTP\/1.1 100 Continue\r\n\r\nHTTP\/1.1 204 /);
  });

  it('is rejected if it never ends', async () => {
    const socket = api.open(
      'PUT /v1/keys/a HTTP/1.1\r\nHost: 1.1.1.1\r\nTransfer-Encoding: chunked\r\n\r\n',
    );
    const chunk = `10000\r\n${'x'.repeat(0x10000)}\r\n`;
    let answer = '';
    socket.on('data', (part) => {
      answer += part;
    });
    for (let sent = 0; answer === ''; sent++) {
      assert.ok(sent < 1_000, 'still no answer');
      await new Promise((resolve) => socket.write(chunk, resolve));
    }
    socket.destroy();
    assert.match(answer, /^HTTP\/1.1 413 /);
  });

  it('must not be compressed', async () => {
    const answer = await api.fetch('/v1/keys/a', {
      method: 'PUT',
      body: 'x',
      headers: { 'content-encoding': 'gzip' },
    });
    assert.equal(answer.status, 415);
    assert.match(await answer.text(), /send it uncompressed/);
  });
});

describe('a response', () => {
  const large = Buffer.alloc(1024 * 1024);
  const path = '/v1/keys/large';

  it('holds quota until the client reads it or disconnects', async () => {
    await api.fetch(path, { method: 'PUT', body: large });
    const socket = api.open(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(40));
    socket.on('error', () => undefined);
    await once(socket, 'readable');
    // Kernel buffers absorb some responses even if the client does not read.
    while (api.responseQuota.bytes < large.length) await setImmediate();
    socket.destroy();
    while (api.responseQuota.bytes > 0) await setImmediate();
    assert.equal((await (await api.fetch(path)).arrayBuffer()).byteLength, large.length);
    while (api.responseQuota.bytes > 0) await setImmediate();
  });

  it('is rejected if it is large and too little quota is free', async () => {
    await api.fetch(path, { method: 'PUT', body: large });
    const others = new Delivery({ connection: fakeConnection() });
    api.responseQuota.add(others, responseQuotaBytesMax - large.length);
    const refused = await api.fetch(path);
    assert.equal(refused.status, 429);
    assert.ok(refused.headers.get('retry-after'));
    assert.match(await refused.text(), /Unread responses have exhausted/);
    api.responseQuota.add(others, large.length);
    assert.equal((await api.fetch('/healthz')).status, 200);
    api.responseQuota.close(others);
  });
});

describe('an error', () => {
  it('has a status, a reason, and whether a write may have been applied', async () => {
    const errors = [
      [new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2, alive: 1 }), 503, 'unavailable'],
      [new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true }), 504, 'deadline_exceeded'],
      [QuorateError.overloaded({}), 429, 'resource_exhausted'],
      [new QuorateError('CLOCK_SKEW'), 503, 'failed_precondition'],
      [new QuorateError('LEVEL_UNREACHABLE'), 400, 'failed_precondition'],
    ] as const;
    for (const [error, status, code] of errors) {
      api.engine.instead = () => Promise.reject(error);
      const answer = await api.fetch('/v1/keys/a', { method: 'DELETE' });
      const { message, mayHaveApplied } = error;
      assert.equal(answer.status, status, message);
      assert.equal(answer.headers.get('retry-after'), [429, 503].includes(status) ? '1' : null);
      assert.deepEqual(await answer.json(), { code, reason: error.code, message, mayHaveApplied });
    }
  });

  it('inside a handler becomes a response', async () => {
    const answer = await api.fetch('/broken');
    assert.equal(answer.status, 500);
    assert.match(await answer.text(), /"reason": "INTERNAL"/);
  });

  it('for an unknown path lists the routes', async () => {
    const answer = await api.fetch('/nothing');
    assert.equal(answer.status, 404);
    const { message, paths } = (await answer.json()) as { message: string; paths: string[] };
    assert.match(message, /^no route for \/nothing/);
    assert.ok(
      paths.includes('GET PUT PATCH DELETE /v1/keys/{key}: the raw value of a key'),
      paths.join('\n'),
    );
  });
});

it('a connection is paused while its request queue is full', async () => {
  let goOn = (): void => undefined;
  const held = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  api.engine.instead = () => held as Promise<never>;
  const before = api.requests;
  const head = 'GET /v1/keys/a HTTP/1.1\r\nHost: localhost\r\n';
  const answers = api.send(`${head}\r\n`.repeat(2_499), `${head}Connection: close\r\n\r\n`);
  while (api.requests === before) await setImmediate();
  await sleep(100);
  // One socket read can exceed the queue limit.
  assert.ok(api.requests - before < 2_000, `${api.requests - before} were read`);
  goOn();
  assert.equal((await answers).match(/HTTP.1.1 \d/g)?.length, 2_500);
});

it('pipelined HTTP requests run in order', async () => {
  api.engine.instead = async ({ kind }) => {
    // A write takes longer than a read.
    if (kind === 'put') await sleep(20);
    return undefined as never;
  };
  const put = (value: string) =>
    `PUT /v1/keys/turn HTTP/1.1\r\nHost: 1.1.1.1\r\nContent-Length: 1\r\n\r\n${value}`;
  const get = 'GET /v1/keys/turn HTTP/1.1\r\nHost: 1.1.1.1\r\nConnection: close\r\n\r\n';
  assert.match(await api.send(put('1') + put('2') + get), /\r\n\r\n2$/);
  // Node's HTTP/1 parser also accepts this version in a request line.
  const mislabelled = get.replace('HTTP/1.1', 'HTTP/2.0');
  assert.match(await api.send(put('3') + mislabelled), /\r\n\r\n3$/);
});

it('a client disconnect cancels its read', async () => {
  const cancelled = new Promise<void>((resolve) => {
    api.engine.instead = ({ onCancel }) => {
      onCancel?.(resolve);
      socket.destroy();
      return new Promise(() => undefined);
    };
  });
  const socket = api.open('GET /v1/keys/a HTTP/1.1\r\nHost: 1.1.1.1\r\n\r\n');
  await cancelled;
});
