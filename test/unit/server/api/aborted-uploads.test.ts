/**
 * Interrupts uploads in every way, directly and through a worker's tunnel. The HTTP/2 requests are raw
 * frames, because Node's client ends a stream before it resets it.
 */

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { PipelineRequest, PutRequest } from '../../../../generated/quorate/v1/key_value.ts';
import { silentLogger as logger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { ClientListener } from '../../../../src/server/api/client-listener.ts';
import { createServer } from '../../../../src/server/api/grpc/create-server.ts';
import { GrpcServer } from '../../../../src/server/api/grpc/grpc-server.ts';
import { ClientPacer } from '../../../../src/server/api/request/client-pacer.ts';
import { envelope } from '../../../../src/server/api/request/envelopes.ts';
import { RequestQuota, type Upload } from '../../../../src/server/api/request/request-quota.ts';
import { ResponseQuota } from '../../../../src/server/api/request/response-quota.ts';
import { TunnelPort } from '../../../../src/server/api/workers/tunnel-port.ts';
import { Tunnels } from '../../../../src/server/api/workers/tunnels.ts';
import { fakeConnection } from '../../../support/network/fake-connection.ts';
import { HttpTestServer } from '../../../support/network/http-test-server.ts';
import { frame, http2Beginning } from '../../../support/network/http2-frames.ts';
import { until } from '../../../support/processes.ts';

/** Reports when the engine has received part of a body, and when it has stopped reading it. */
class ObservedQuota extends RequestQuota {
  readonly events = new EventEmitter();

  override add(upload: Upload, bytes: number): void {
    super.add(upload, bytes);
    this.events.emit('received');
  }

  override close(upload: Upload): void {
    super.close(upload);
    this.events.emit('closed');
  }
}

async function setUp(context: TestContext, hasWorker: boolean) {
  const clock = new SystemClock();
  const api = new HttpTestServer();
  const { engine, responseQuota } = api;
  const requestQuota = new ObservedQuota();
  const grpc = new GrpcServer({
    clock,
    transportClock: clock,
    logger,
    responseQuota,
    engine,
    pacer: new ClientPacer(clock),
  });
  const shared = { clock, logger, onRequest: api.handler([], requestQuota) };
  const { server, direct } = grpc;
  const main = new ClientListener({ ...shared, server, direct, requestQuota });
  const tunnelPort = new TunnelPort({ clock, random: new SystemRandom() }, (socket, { protocol }) =>
    main.acceptTunnel(socket, protocol, fakeConnection()),
  );
  const clientOf = () => ({ workerId: 0, connection: { id: 1, peer: '', proof: undefined } });
  const workerQuota = new ResponseQuota(clock, { cutOff: () => assert.fail('no call stalls') });
  const tunnels = new Tunnels(await tunnelPort.listen(), clientOf, workerQuota);
  const worker = new ClientListener({ ...shared, server: createServer({}), tunnels });
  const mainPort = await main.listen('127.0.0.1', 0, '');
  const port = hasWorker ? await worker.listen('127.0.0.1', 0, '') : mainPort;
  context.after(() => {
    worker.kill();
    main.kill();
    tunnelPort.close();
  });
  /** Sends the beginning of a request, and calls `finish` once the engine has received it. */
  const upload = async (beginning: Uint8Array, finish: Finish): Promise<void> => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    // Node.js responds to a body that is too short with GOAWAY, and does not close the stream.
    const goaway = new Promise<void>((resolve) => {
      socket.on('data', (bytes: Buffer) => bytes.includes(goawayHeader) && resolve());
    });
    socket.write(beginning);
    await once(requestQuota.events, 'received');
    finish(socket);
    await Promise.race([once(requestQuota.events, 'closed'), goaway]);
    await setImmediate();
    socket.destroy();
  };
  return { engine, upload };
}

type Finish = (socket: Socket) => void;

/** The type, flags and stream id of a GOAWAY frame. */
const goawayHeader = Buffer.of(7, 0, 0, 0, 0, 0);
const lastData = (payload: Uint8Array): Buffer => frame(0, 1, 1, payload);
const reset = (code: number): Buffer => frame(3, 0, 1, Buffer.of(0, 0, 0, code));

const disconnects: Readonly<Record<string, Finish>> = {
  FIN: (socket) => socket.end(),
  'a TCP reset': (socket) => socket.resetAndDestroy(),
};
const http2Aborts: Readonly<Record<string, Finish>> = {
  ...disconnects,
  NO_ERROR: (socket) => socket.write(reset(0)),
  INTERNAL_ERROR: (socket) => socket.write(reset(2)),
  CANCEL: (socket) => socket.write(reset(8)),
};

const put = PutRequest.fromPartial({
  keyForm: { $case: 'textKey', value: 'a' },
  valueForm: { $case: 'value', value: 'whole' },
  consistency: 1,
});
const putBytes = PutRequest.encode(put).finish();
const calls = [{ id: 1, request: { $case: 'put', value: put }, timeoutMs: 0 }] as const;
const post = (path: string, type: string) => ({
  ':method': 'POST',
  ':path': path,
  'content-type': type,
});
const service = '/quorate.v1.KeyValueService';

/** Outside gRPC, each body is also a valid request without its last two bytes. */
const requests: readonly (readonly [
  headers: Readonly<Record<string, string>>,
  body: Uint8Array,
])[] = [
  [{ ':method': 'PUT', ':path': '/v1/keys/a' }, Buffer.from('whole')],
  [post('/put', 'application/json'), Buffer.from('{"key": "a", "value": 1}\r\n')],
  [post(`${service}/Put`, 'application/proto'), putBytes],
  [post(`${service}/Put`, 'application/grpc'), envelope(putBytes)],
  [
    post(`${service}/Pipeline`, 'application/grpc'),
    envelope(PipelineRequest.encode({ calls: [...calls] }).finish()),
  ],
];

for (const hasWorker of [false, true]) {
  describe(hasWorker ? 'an upload through a worker' : 'a direct upload', () => {
    for (const [headers, body] of requests) {
      const [part, rest] = [body.subarray(0, -2), body.subarray(-2)];
      const { ':method': method, ':path': path, 'content-type': type = 'text/plain' } = headers;

      it(`to ${path} as ${type} is executed only if complete, over HTTP/2`, async (context) => {
        const { engine, upload } = await setUp(context, hasWorker);
        const unsized = http2Beginning(headers, part);
        const sized = http2Beginning({ ...headers, 'content-length': `${body.length}` }, part);
        for (const [name, abort] of Object.entries(http2Aborts)) {
          for (const beginning of [unsized, sized]) await upload(beginning, abort);
          assert.equal(engine.asked.length, 0, name);
        }
        await upload(sized, (socket) => socket.write(lastData(Buffer.of())));
        assert.equal(engine.asked.length, 0, 'END_STREAM before the declared length');
        await upload(unsized, (socket) => socket.write(lastData(rest)));
        await until('the complete request is executed', () => engine.asked.length === 1);
      });

      if (type === 'application/grpc') continue;
      it(`to ${path} as ${type} is executed only if complete, over HTTP/1.1`, async (context) => {
        const { engine, upload } = await setUp(context, hasWorker);
        const head = `${method} ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: ${type}\r\n`;
        const beginning = (framing: string) => Buffer.concat([Buffer.from(head + framing), part]);
        const sized = beginning(`Content-Length: ${body.length}\r\n\r\n`);
        const chunked = beginning(
          `Transfer-Encoding: chunked\r\n\r\n${part.length.toString(16)}\r\n`,
        );
        for (const [name, disconnect] of Object.entries(disconnects)) {
          for (const framed of [sized, chunked]) await upload(framed, disconnect);
          assert.equal(engine.asked.length, 0, name);
        }
        await upload(sized, (socket) => socket.write(rest));
        assert.equal(engine.asked.length, 1);
      });
    }
  });
}
