/** Server streams accept requests of any size, and do not retain them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { describe, it, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { everything } from '../../../../../src/model/key-range.ts';
import type { WatchQuery } from '../../../../../src/model/range-request.ts';
import { envelope } from '../../../../../src/server/api/request/envelopes.ts';
import { decodeStreamRequest } from '../../../../../src/server/api/request/stream-request.ts';
import { decodePosition, encodePosition } from '../../../../../src/server/watch/watch-position.ts';
import { readIdentity } from '../../../../../src/tls/identity-files.ts';
import { tlsOptions } from '../../../../../src/tls/tls-identity.ts';
import { encodeMessage } from '../../../../../src/wire/protobuf/protobuf.ts';
import { methods } from '../../../../../src/wire/schema/methods.ts';
import { until } from '../../../../support/processes.ts';
import { retainedBytes } from '../../../../support/runtime/heap-growth.ts';
import { startSecureApi, streamRequests } from '../../../../support/security/secure-api.ts';

const large = Buffer.alloc(4_000_000, 'a');
const field = (number: number, bytes: Uint8Array): Buffer =>
  encodeMessage((writer) => writer.tag(number, 2).bytes(bytes));
const padding = field(15, large);

function positionOf(nodes: number): Uint8Array {
  const place = { runId: 2n ** 64n - 1n, number: 1e14 };
  const names = Array.from({ length: nodes }, (_, index) => String(index).padStart(71, 'n'));
  return encodePosition(everything, { places: new Map(names.map((n) => [n, place])), timeMs: 1 });
}

const watchFrom = (position: Uint8Array): Buffer =>
  methods.watch.requestSerialize({
    keys: undefined,
    includeCurrent: false,
    position: Buffer.from(position),
  });

const requests = [
  ...streamRequests.map(({ path, request }) => ({ path, parts: [request, padding] })),
  { path: methods.watch.path, parts: [watchFrom(positionOf(35_000))] },
  { path: methods.listEntries.path, parts: [field(2, large)] },
];

async function open(context: TestContext) {
  const api = await startSecureApi(context, 0);
  const options = { ...tlsOptions(readIdentity(api)), maxSessionMemory: 100 };
  const session = connect(`https://${api.address}`, options).on('error', () => undefined);
  context.after(() => session.destroy());
  const send = (path: string, headers: object, body: Buffer) =>
    session
      .request({ ':method': 'POST', ':path': path, ...headers })
      .on('error', () => undefined)
      .end(body);
  return { engine: api.engine, send };
}

const grpc = { 'content-type': 'application/grpc' };
const connectProto = { 'content-type': 'application/connect+proto' };
const compressed = (message: Buffer) => envelope(gzipSync(message, { level: 1 }), 1);
const encodings: readonly (readonly [string, object, (message: Buffer) => Buffer])[] = [
  ['gRPC', grpc, envelope],
  ['gRPC with gzip', { ...grpc, 'grpc-encoding': 'gzip' }, compressed],
  ['Connect', connectProto, envelope],
  ['Connect with gzip', { ...connectProto, 'connect-content-encoding': 'gzip' }, compressed],
];

describe('an open stream', () => {
  for (const [name, headers, frame] of encodings) {
    it(`does not retain a large request over ${name}`, async (context) => {
      const { engine, send } = await open(context);
      // Loads the code and the descriptors before the measurement.
      send(methods.watch.path, headers, frame(Buffer.of()));
      await until('the first stream is open', () => engine.openStreams === 1);
      const bodies = requests.map(({ parts }) => frame(Buffer.concat(parts)));
      const before = await retainedBytes();
      for (const [index, { path }] of requests.entries()) {
        send(path, headers, bodies[index] ?? assert.fail());
        await until(`${path} is served`, () => engine.openStreams === index + 2);
      }
      const bytes = (await retainedBytes()) - before;
      assert.ok(bytes < large.length / 2, `${bodies.length} streams retain ${bytes} bytes`);
    });
  }

  it('does not retain the name of an unknown health service', async (context) => {
    const { send } = await open(context);
    const body = envelope(field(1, large));
    const before = await retainedBytes();
    const [response] = await once(send('/grpc.health.v1.Health/Watch', grpc, body), 'data');
    // SERVICE_UNKNOWN
    assert.deepEqual(response, envelope(Buffer.of(8, 3)));
    const bytes = (await retainedBytes()) - before;
    assert.ok(bytes < body.length / 2, `the stream retains ${bytes} bytes`);
  });

  it('is aborted once truncated second messages exceed the request quota', async (context) => {
    const { engine, send } = await open(context);
    const body = Buffer.concat([envelope(Buffer.of()), envelope(padding).subarray(0, -1)]);
    const oldest = send(methods.watch.path, grpc, body);
    await until('the stream is served', () => engine.openStreams === 1);
    for (let count = 0; count < 17; count++) send(methods.watch.path, grpc, body);
    await until('the oldest stream is aborted', () => oldest.closed);
  });
});

describe('decodeStreamRequest', () => {
  const decodedPosition = (nodes: number) => {
    const { position } = decodeStreamRequest('watch', watchFrom(positionOf(nodes))) as WatchQuery;
    return decodePosition(everything, position ?? assert.fail());
  };

  it('keeps the longest position that a node returns, and shortens others to valid ones', () => {
    assert.equal(decodedPosition(256).places.size, 256);
    assert.ok(decodedPosition(1_000).places.size < 400);
  });

  it('rejects long fields that no handler accepts', () => {
    assert.throws(() => decodeStreamRequest('snapshot', field(1, large)), /longest possible path/);
    assert.throws(() => decodeStreamRequest('exportEntries', field(2, large)), /1 to 1024/);
  });
});
