/** Tests the gRPC methods over the Connect protocol. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { gzipSync } from 'node:zlib';
import { ErrorInfo } from '../../../../../../generated/google/rpc/error_details.ts';
import { GetResponse, PutRequest } from '../../../../../../generated/quorate/v1/key_value.ts';
import { requestBytesMax } from '../../../../../../src/base/limits.ts';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(() => api.start());
after(() => api.stop());

const call = (method: string, body: string | Uint8Array, headers: Record<string, string> = {}) =>
  api.fetch(`/quorate.v1.${method}`, {
    method: 'POST',
    body,
    headers: { 'content-type': 'application/json', ...headers },
  });

/** A request of `bytes` bytes after decompression. */
const paddedGzip = (json: string, bytes: number): Buffer => gzipSync(json.padEnd(bytes));

describe('a unary method', () => {
  it('accepts gzip within the size limit', async () => {
    const gzip = { 'content-encoding': 'gzip' };
    const json = '{"key": 8, "value": "zipped"}';
    const put = await call('KeyValueService/Put', paddedGzip(json, requestBytesMax), gzip);
    assert.equal(put.status, 200);
    assert.equal(await (await api.fetch('/v1/keys/8')).text(), 'zipped');

    const executed = api.engine.asked.length;
    const wrong: readonly (readonly [Buffer, Record<string, string>, number, RegExp])[] = [
      [paddedGzip(json, requestBytesMax + 1), gzip, 413, /exceeds the limit of 4128768 bytes/],
      [gzipSync(json).subarray(0, -1), gzip, 400, /not valid gzip data: unexpected end/],
      [Buffer.from(json), gzip, 400, /not valid gzip data/],
      [Buffer.of(), { ...gzip, 'content-type': 'application/proto' }, 400, /no value/],
      [gzipSync(json), { 'content-encoding': 'br' }, 415, /"unimplemented".*or with gzip/s],
    ];
    for (const [body, headers, status, message] of wrong) {
      const refused = await call('KeyValueService/Put', body, headers);
      assert.match(await refused.text(), message);
      assert.equal(refused.status, status);
    }
    assert.equal(api.engine.asked.length, executed);
  });

  it('accepts JSON and protobuf', async () => {
    const put = await call('KeyValueService/Put', '{"text_key": "a", "value": "hello"}');
    assert.equal(put.status, 200);
    const json = await call('KeyValueService/Get', '{"textKey": "a"}');
    const read = (await json.json()) as Record<string, unknown>;
    assert.deepEqual([read['found'], read['value']], [true, 'hello']);

    const type = { 'content-type': 'application/proto', 'connect-protocol-version': '1' };
    const request = PutRequest.encode(
      PutRequest.fromPartial({ keyForm: { $case: 'key', value: 7 } }),
    );
    const response = await call('KeyValueService/Get', Buffer.from(request.finish()), type);
    assert.equal(response.headers.get('content-type'), 'application/proto');
    const { found } = GetResponse.decode(Buffer.from(await response.arrayBuffer()));
    assert.equal(found, false);
  });

  it('uses the timeout of its caller', async () => {
    const body = '{"key": 7}';
    await call('KeyValueService/Get', body, { 'connect-timeout-ms': '10000' });
    assert.equal(api.engine.asked.at(-1)?.timeoutMs, 9_950);
    const wrong = await call('KeyValueService/Get', body, { 'connect-timeout-ms': '1s' });
    assert.equal(wrong.status, 400);
  });

  it('reports errors in the Connect format', async () => {
    const response = await call('KeyValueService/Get', '{"key": 7, "consistency": 9}');
    assert.equal(response.status, 400);
    const { code, reason, details } = (await response.json()) as {
      code: string;
      reason: string;
      details: readonly { readonly type: string; readonly value: string }[];
    };
    assert.deepEqual([code, reason], ['invalid_argument', 'INVALID_CONSISTENCY']);
    const info = details.find(({ type }) => type === 'google.rpc.ErrorInfo');
    assert.doesNotMatch(info?.value ?? '=', /=/);
    const { metadata } = ErrorInfo.decode(Buffer.from(info?.value ?? '', 'base64'));
    assert.equal(metadata['field'], 'consistency');

    const wrong: readonly (readonly [string, string, number, RegExp])[] = [
      ['KeyValueService/Get', '{', 400, /the body is not JSON/],
      ['KeyValueService/Get', '{"keey": 7}', 400, /it takes key, text_key, raw_key/],
      ['KeyValueService/Nothing', '{}', 404, /\/quorate\.v1\.KeyValueService\/Get/],
      ['KeyValueService/Pipeline', '{}', 404, /no unary or server-streaming method/],
      ['ClusterService/ListEntries', '{}', 415, /application\/connect\+json/],
    ];
    for (const [method, body, status, message] of wrong) {
      const refused = await call(method, body);
      assert.match(await refused.text(), message);
      assert.equal(refused.status, status, method);
    }
    const newer = await call('KeyValueService/Get', '{"key": 7}', {
      'connect-protocol-version': '2',
    });
    assert.match(await newer.text(), /only version 1 is supported/);
  });
});

describe('a server-streaming method', () => {
  const envelope = (flags: number, message: string | Buffer) => {
    const head = Buffer.of(flags, 0, 0, 0, 0);
    head.writeUInt32BE(Buffer.byteLength(message), 1);
    return Buffer.concat([head, Buffer.from(message)]);
  };
  const type = { 'content-type': 'application/connect+json' };

  it('sends an envelope per response, then the status', async () => {
    const response = await call('ClusterService/ListEntries', envelope(0, '{}'), type);
    assert.equal(response.status, 200);
    const body = Buffer.from(await response.arrayBuffer());
    const first = envelope(0, '{"nextPageToken":"bmV4dA=="}\n');
    assert.deepEqual(body.subarray(0, first.length), first);
    assert.equal(body[first.length], 2);
    const end = JSON.parse(body.toString('utf8', first.length + 5)) as { error: { code: string } };
    assert.equal(end.error.code, 'resource_exhausted');
  });

  it('accepts gzip within the size limit', async () => {
    const largest = envelope(1, paddedGzip('{}', requestBytesMax));
    const cases: readonly (readonly [Buffer, string, RegExp])[] = [
      [largest, 'gzip', /nextPageToken/],
      [envelope(0, '{}'), 'gzip', /nextPageToken/],
      [
        envelope(1, paddedGzip('{}', requestBytesMax + 1)),
        'gzip',
        /exceeds the limit of 4128768 bytes/,
      ],
      [Buffer.concat(Array(900).fill(largest)), 'gzip', /it has several messages/],
      [envelope(1, '{}'), 'gzip', /not valid gzip data/],
      [largest, 'zstd', /"unimplemented".*or with gzip/],
    ];
    for (const [body, encoding, expected] of cases) {
      const headers = { ...type, 'connect-content-encoding': encoding };
      assert.match(
        await (await call('ClusterService/ListEntries', body, headers)).text(),
        expected,
      );
    }
  });

  it('explains why a request stream is malformed', async () => {
    const wrong: readonly (readonly [Buffer, RegExp])[] = [
      [Buffer.of(), /it has 0 messages/],
      [Buffer.concat([envelope(0, '{}'), envelope(0, '{}')]), /it has several messages/],
      [envelope(1, '{}'), /must be uncompressed/],
      [envelope(0, '{}').subarray(0, 3), /it ends within a message/],
      [envelope(0, '{}').subarray(0, 6), /it ends within a message/],
      [envelope(2, '{}'), /the flags 2/],
      [Buffer.of(0, 255, 0, 0, 0), /exceeds the limit of 4128768 bytes/],
    ];
    for (const [body, message] of wrong) {
      const response = await call('ClusterService/ListEntries', body, type);
      assert.match(await response.text(), message);
    }
  });
});
