/** Provokes each error text from grpc-js and Node.js, because their wording changes between versions. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { constants, createServer, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import {
  Client,
  credentials,
  Server as GrpcServer,
  Metadata,
  ServerCredentials,
  type ServiceError,
} from '@grpc/grpc-js';
import { channelOptions } from '../../../src/client/transport/channel.ts';
import { errorFromWire } from '../../../src/wire/error-status.ts';
import { connectionProblem } from '../../../src/wire/transport-failure.ts';

const path = '/test.Service/Write';
const asIs = (bytes: Buffer) => bytes;
/** This exceeds the flow control window, so the write is still pending when the server reacts. */
const pendingBytes = 200_000;

async function listen(context: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

function serve(context: TestContext, onStream: (stream: ServerHttp2Stream) => void) {
  const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
    onStream(stream.on('error', () => undefined));
  });
  return listen(context, server);
}

function clientOf(context: TestContext, port: number): Client {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), channelOptions);
  context.after(() => client.close());
  return client;
}

function failedCall(context: TestContext, port: number, bytes = 1, metadata = new Metadata()) {
  return new Promise<ServiceError>((resolve, reject) => {
    const request = Buffer.alloc(bytes);
    clientOf(context, port).makeUnaryRequest(path, asIs, asIs, request, metadata, (error) =>
      error === null ? reject(new Error('the call succeeded')) : resolve(error),
    );
  });
}

function assertOutcome({ code, details }: ServiceError, expected: [string, boolean]): void {
  const error = errorFromWire(code, details, undefined, true);
  assert.deepEqual([error.code, error.mayHaveApplied], expected, details);
}

describe('the outcome of a write', () => {
  const reset = (code: number) => (stream: ServerHttp2Stream) => stream.close(code);
  const unknown: [string, boolean] = ['CONNECTION_FAILED', true];
  const cases: [string, (stream: ServerHttp2Stream) => void, [string, boolean]][] = [
    ['REFUSED_STREAM', reset(constants.NGHTTP2_REFUSED_STREAM), unknown],
    ['ENHANCE_YOUR_CALM', reset(constants.NGHTTP2_ENHANCE_YOUR_CALM), ['OVERLOADED', true]],
    ['INTERNAL_ERROR', reset(constants.NGHTTP2_INTERNAL_ERROR), unknown],
    ['PROTOCOL_ERROR', reset(constants.NGHTTP2_PROTOCOL_ERROR), unknown],
    ['a lost connection', (stream) => stream.session?.destroy(), unknown],
    [
      'a GOAWAY with an error',
      (stream) => stream.session?.goaway(constants.NGHTTP2_INTERNAL_ERROR, stream.id),
      unknown,
    ],
    [
      'an oversized response',
      (stream) => {
        stream.respond({ 'content-type': 'application/grpc' });
        stream.write('<html>Try again later</html>');
      },
      ['INVALID_ARGUMENT', true],
    ],
    ['HTTP 500', (stream) => stream.respond({ ':status': 500 }, { endStream: true }), unknown],
  ];
  for (const [name, onStream, expected] of cases) {
    for (const [state, bytes] of Object.entries({ sent: 1, pending: pendingBytes })) {
      it(`is ${expected[0]} if the ${state} request meets ${name}`, async (context) => {
        assertOutcome(await failedCall(context, await serve(context, onStream), bytes), expected);
      });
    }
  }

  it('is CONNECTION_FAILED if Node.js cannot start the stream', async (context) => {
    const metadata = new Metadata();
    // HTTP/2 forbids this header.
    metadata.set('upgrade', 'h2c');
    const error = await failedCall(context, await serve(context, () => undefined), 1, metadata);
    assert.match(error.details, /^Failed to start/);
    assertOutcome(error, unknown);
  });

  it('is CONNECTION_FAILED if the stream has ended before the write', async (context) => {
    const client = clientOf(context, await serve(context, (stream) => stream.resume()));
    await new Promise((resolve) => client.waitForReady(Number.POSITIVE_INFINITY, resolve));
    const call = client.getChannel().createCall(path, Number.POSITIVE_INFINITY, null, null, null);
    const ended = new Promise<unknown>((onReceiveStatus) => {
      const ignore = () => undefined;
      const listener = { onReceiveMetadata: ignore, onReceiveMessage: ignore, onReceiveStatus };
      call.start(new Metadata(), listener);
    });
    await new Promise((callback) => call.sendMessageWithContext({ callback }, Buffer.alloc(1)));
    call.halfClose();
    call.sendMessageWithContext({}, Buffer.alloc(1));
    const error = (await ended) as ServiceError;
    assert.match(error.details, /^Write error/);
    assertOutcome(error, unknown);
  });

  it('is INVALID_ARGUMENT if the request exceeds the size limit', async (context) => {
    const server = new GrpcServer({ 'grpc.max_receive_message_length': 4 });
    context.after(() => server.forceShutdown());
    server.register(path, () => assert.fail('the request was processed'), asIs, asIs, 'unary');
    const port = await new Promise<number>((resolve) => {
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) =>
        resolve(port),
      );
    });
    // The status is the same as for an oversized response.
    for (const bytes of [5, pendingBytes])
      assertOutcome(await failedCall(context, port, bytes), ['INVALID_ARGUMENT', true]);
  });
});

describe('the cause of a connection error', () => {
  const causeAt = async (context: TestContext, port: number) =>
    connectionProblem((await failedCall(context, port)).details);

  it('names a closed port', async (context) => {
    const server = createTcpServer();
    const port = await listen(context, server);
    await once(server.close(), 'close');
    assert.equal(await causeAt(context, port), 'connection refused');
  });

  it('names a reset', async (context) => {
    const server = createTcpServer((socket) => socket.once('data', () => socket.resetAndDestroy()));
    assert.equal(await causeAt(context, await listen(context, server)), 'connection reset');
  });

  for (const [response, cause] of [
    ['', 'the connection closed during the handshake'],
    ['HTTP/1.1 400 Bad Request\r\n\r\n', 'Protocol error'],
  ] as const) {
    it(`is "${cause}", without a timestamp`, async (context) => {
      const server = createTcpServer((socket) => {
        socket.on('error', () => undefined).once('data', () => socket.end(response));
      });
      assert.equal(await causeAt(context, await listen(context, server)), cause);
    });
  }
});
