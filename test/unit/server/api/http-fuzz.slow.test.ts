/** Fuzzes the HTTP API with random combinations of unusual request parts. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { fc } from '../../../support/fast-check.ts';
import { HttpTestServer } from '../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(() => api.start());
after(() => api.stop());

const methods = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'OPTIONS', 'PATCH', 'TRACE', 'PROPFIND'];

const paths = [
  '/v1/keys/a',
  '/v1/keys/%',
  '/v1/keys/%u0041',
  '/v1/keys/%00?consistency=all&ttl=1ms',
  '/v1/keys//../..//?ttl=1e9d',
  '/v1/keys/__proto__?__proto__=1',
  '/put',
  '/get?key=%ff',
  '/get?key=a&key=b',
  '/delete?key',
  '/quorate.v1.KeyValueService/Put',
  '/quorate.v1.KeyValueService/constructor',
  '/quorate.v1.ClusterService/ListEntries',
  '/quorate.v1.ClusterService/',
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
  '/openapi.json?a=b=c&&',
  'http://127.0.0.1/v1/keys/a',
  '*',
  '//',
  '/nothing?',
];

const headers = [
  'Content-Type: application/json',
  'Content-Type: application/json; charset="',
  'Content-Type: application/proto',
  'Content-Type: application/connect+json',
  'Content-Type: application/connect+proto',
  'Content-Type: ;;;',
  'Content-Encoding: br',
  'Connect-Timeout-Ms: 0',
  'Connect-Timeout-Ms: -1',
  'Connect-Protocol-Version: 9',
  'Expect: 100-continue',
  'Expect: the impossible',
  'If-None-Match: ,,W/,"',
  'Host: [::1',
  'Upgrade: websocket',
];

const bodies = [
  '',
  '{}',
  'null',
  '[[[]]]',
  '{"__proto__": {"key": 1}, "key": "a", "value": 1}',
  '{"key": 1e400, "value": "\\ud800"}',
  '{"textKey": "a", "json": {"a": NaN}}',
  '{"key": 7, "value": "x", "ttl": "-1s"}',
  '\0\0\0\0\u0002{}',
  '\0\u007f\u007f\u007f\u007f',
  '\u0010\u0007\u0010\u0007',
];

it('no request causes an internal error', async () => {
  const request = fc.record({
    method: fc.constantFrom(...methods),
    path: fc.constantFrom(...paths),
    some: fc.uniqueArray(fc.constantFrom(...headers), { maxLength: 4 }),
    body: fc.oneof(fc.constantFrom(...bodies), fc.string({ unit: 'binary' })),
  });
  const property = fc.property(request, async ({ method, path, some, body }) => {
    const length = `Content-Length: ${Buffer.byteLength(body)}`;
    const head = ['Connection: close', 'Host: 127.0.0.1', length, ...some].join('\r\n');
    const response = await api.send(`${method} ${path} HTTP/1.1\r\n${head}\r\n\r\n${body}`);
    assert.match(response, /^HTTP\/1\.1 (100 Continue\r\n\r\nHTTP\/1\.1 )?(2..|4..|501) /);
    // A stream reports errors in its last envelope.
    assert.doesNotMatch(response, /"internal"/);
  });
  const malformedReflection = {
    method: 'POST',
    path: '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
    some: ['Content-Type: application/connect+proto'],
    body: '\0\0\0\0\u0002{}',
  };
  const routes = methods.flatMap((method) =>
    paths.map((path) => ({ method, path, some: [], body: '' })),
  );
  const examples = [malformedReflection, ...routes].map((example): [typeof example] => [example]);
  await fc.assert(property, { numRuns: examples.length + 300, examples });
});

it('an incomplete request does not block other clients', async () => {
  const beginnings = ['G', 'PUT /v1/keys/a HT', 'PUT /v1/keys/a HTTP/1.1\r\nHost: a\r\nContent-Le'];
  const sockets = beginnings.flatMap((text) => Array.from({ length: 50 }, () => api.open(text)));
  assert.equal((await api.fetch('/healthz')).status, 200);
  for (const socket of sockets) socket.destroy();
});
