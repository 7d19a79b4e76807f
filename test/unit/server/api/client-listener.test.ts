/** Tests the client listener with real connections and a simulated clock. */
import assert from 'node:assert/strict';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { request } from 'node:http';
import { type ClientHttp2Stream, connect as connectHttp2, constants } from 'node:http2';
import { syncBuiltinESMExports } from 'node:module';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, it, mock } from 'node:test';
import {
  Client,
  connectivityState,
  credentials,
  type ServerWritableStream,
  type ServiceError,
} from '@grpc/grpc-js';
import { messageBytesMax, requestBytesInFlightMax } from '../../../../src/base/limits.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { ClientListener } from '../../../../src/server/api/client-listener.ts';
import { createServer } from '../../../../src/server/api/grpc/create-server.ts';
import { RequestQuota } from '../../../../src/server/api/request/request-quota.ts';
import { until } from '../../../support/processes.ts';
import { skipWithoutLinux } from '../../../support/requirements.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const asIs = (bytes: Buffer): Buffer => bytes;
const codec = {
  requestSerialize: asIs,
  requestDeserialize: asIs,
  responseSerialize: asIs,
  responseDeserialize: asIs,
};
const service = {
  echo: { path: '/test/Echo', requestStream: false, responseStream: false, ...codec },
  watch: { path: '/test/Watch', requestStream: false, responseStream: true, ...codec },
} as const;

describe('a listener with no available workers', () => {
  it('serves its clients itself', async () => {
    const listener = new ClientListener({
      ...{ clock: new SystemClock(), server: createServer({}), logger: silentLogger },
      onRequest: (_request, response) => void response.end('served'),
      passToWorker: () => false,
    });
    const port = await listener.listen('127.0.0.1', 0, '');
    const answer = await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } });
    assert.equal(await answer.text(), 'served');
    listener.kill();
  });
});

describe('the client listener', () => {
  let time: SimulatedTime;
  let listener: ClientListener;
  let port: number;
  let client: Client;

  const open = () => {
    const server = createServer({});
    server.addService(service, {
      echo: (call: { request: Buffer }, answer: (error: null, bytes: Buffer) => void) =>
        answer(null, call.request),
      watch: (call: ServerWritableStream<Buffer, Buffer>) => call.write(call.request),
    });
    return new ClientListener({
      connectionsMax: 10,
      requestQuota: new RequestQuota(),
      ...{ clock: new SimulatedHost(time), server, logger: silentLogger },
      onRequest: async (incoming, response) => {
        response.end(`${incoming.method} ${incoming.url} ${await text(incoming)}`);
      },
    });
  };
  beforeEach(async () => {
    time = new SimulatedTime();
    listener = open();
    port = await listener.listen('127.0.0.1', 0, '');
    client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  });
  afterEach(() => {
    client.close();
    listener.kill();
  });

  const dial = async () => {
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    await once(socket, 'connect');
    return socket.on('error', () => undefined);
  };
  const echo = (message: string) =>
    new Promise<string>((resolve, reject) => {
      client.makeUnaryRequest(
        service.echo.path,
        asIs,
        asIs,
        Buffer.from(message),
        (error, bytes) => (error === null ? resolve(String(bytes)) : reject(error)),
      );
    });
  /** Opens an endless stream. @returns its final status. */
  const watch = async () => {
    const call = client.makeServerStreamRequest(service.watch.path, asIs, asIs, Buffer.from('x'));
    const ended = new Promise<ServiceError>((resolve) => call.on('error', resolve));
    await once(call, 'data');
    return ended;
  };
  const ask = (method: string, body = '') =>
    new Promise<string>((resolve, reject) => {
      const headers = { 'content-length': body.length };
      const asked = request({ port, host: '127.0.0.1', path: '/a', method, headers });
      asked.on('response', (response) => resolve(text(response)));
      asked.on('error', reject).end(body);
    });

  it('serves gRPC and every HTTP/1.1 method', async () => {
    assert.equal(await echo('hello'), 'hello');
    for (const method of ['GET', 'PUT', 'POST', 'PATCH', 'DELETE']) {
      assert.equal(await ask(method, 'body'), `${method} /a body`);
    }
  });

  it('logs its connection limit once while clients come and go', async (context) => {
    const warn = context.mock.method(silentLogger, 'warn');
    const held = await Promise.all(Array.from({ length: 10 }, dial));
    for (let round = 0; round < 3; round++) {
      const refused = await dial();
      await once(refused.resume(), 'end');
      refused.destroy();
      const leaving = held.shift();
      assert.ok(leaving);
      await once(leaving.resume().end(), 'close');
      held.push(await dial());
    }
    for (const socket of held) socket.destroy();
    assert.equal(warn.mock.callCount(), 1);
  });

  it('serves requests that arrive byte by byte', async () => {
    const socket = await dial();
    socket.setNoDelay();
    for (const character of 'PUT / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n') {
      await new Promise<void>((resolve) => socket.write(character, () => resolve()));
    }
    assert.match(await text(socket), /^HTTP\/1\.1 200 OK\r\n.*PUT \/ /s);
  });

  it('serves plain HTTP/2 alongside gRPC', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const stream = session.request({ ':path': '/b', ':method': 'POST' });
    stream.end('body');
    assert.equal(await text(stream), 'POST /b body');
    session.close();
  });

  it('accepts deadlines beyond the timer range', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const stream = session.request({
      ...{ ':path': service.watch.path, ':method': 'POST' },
      ...{ 'content-type': 'application/grpc', 'grpc-timeout': '2200000S' },
    });
    stream.end(Buffer.alloc(5));
    await once(stream, 'data');
    for (let call = 0; call < 50; call++) await echo('so that time passes');
    assert.equal(stream.readableEnded, false);
    session.destroy();
  });

  const givesUpOne = async (missingBytes: number) => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const head = Buffer.alloc(5);
    head.writeUInt32BE(messageBytesMax, 1);
    const allButTheEnd = Buffer.concat([head, Buffer.alloc(messageBytesMax - missingBytes)]);
    const count = requestBytesInFlightMax / messageBytesMax + 1;
    const headers = { 'content-type': 'application/grpc', ':path': service.echo.path };
    const calls: ClientHttp2Stream[] = [];
    let onClose: () => void = () => undefined;
    const closed = new Promise<void>((resolve) => {
      onClose = resolve;
    });
    for (let index = 0; index < count; index++) {
      const call = session.request({ ':method': 'POST', ...headers }).on('error', () => undefined);
      calls.push(call.on('close', onClose));
      await new Promise((resolve) => call.write(allButTheEnd, resolve));
    }
    await closed;
    const codes = calls.filter(({ closed }) => closed).map(({ rstCode }) => rstCode);
    assert.deepEqual(codes, [constants.NGHTTP2_ENHANCE_YOUR_CALM]);
    assert.equal(await echo('a small one'), 'a small one');
    session.destroy();
  };

  it('aborts one call when incomplete requests exceed 64 MiB', () => givesUpOne(1));

  it('also counts complete messages whose streams have not ended', () => givesUpOne(0));

  it('lets 1 MiB be in transit, on a stream and on the connection', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    await once(session, 'remoteSettings');
    await until('the window has grown', () => session.state.remoteWindowSize === 1_048_576);
    assert.equal(session.remoteSettings.initialWindowSize, 1_048_576);
    session.close();
  });

  it('advertises its header size limit', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const [settings]: { maxHeaderListSize?: number }[] = await once(session, 'remoteSettings');
    assert.equal(settings?.maxHeaderListSize, 65_536);
    session.close();
  });

  it('closes a connection whose protocol is unknown after 10 s', async () => {
    const sockets = [await dial(), await dial()];
    sockets[1]?.write('P');
    const ends = sockets.map((socket: Socket) => once(socket.resume(), 'end'));
    // This response proves that the earlier sockets were accepted.
    await ask('GET');
    await time.advance(9_000);
    assert.ok(sockets.every((socket) => !socket.readableEnded));
    await time.advance(1_000);
    await Promise.all(ends);
  });

  it('enables TCP keepalive', { skip: skipWithoutLinux }, async () => {
    const socket = await dial();
    const hex = (number = 0) => number.toString(16).toUpperCase().padStart(4, '0');
    const ends = new RegExp(`:${hex(port)} \\w+:${hex(socket.localPort)} 01 \\S+ (\\w+):`);
    // 02 identifies the keepalive timer.
    assert.equal(ends.exec(await readFile('/proc/net/tcp', 'utf8'))?.[1], '02');
  });

  it('closes a connection that a gRPC client half-closes', async () => {
    await echo('hello');
    assert.equal(listener.connections, 1);
    client.close();
    await until('the connection is gone', () => listener.connections === 0);
  });

  it('limits concurrent connections', async () => {
    const sockets = await Promise.all(Array.from({ length: 10 }, dial));
    const last = await dial();
    await once(last.resume(), 'end');
    sockets[0]?.destroy();
    await until('there is room again', async () => (await ask('GET').catch(() => '')) !== '');
  });

  it('listens on every local address of a host', { skip: skipWithoutLinux }, async () => {
    const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
    const elsewhere = { address: '192.0.2.1', family: 4 };
    const lookup = mock.method(dns, 'lookup', async () => [elsewhere, ...addresses, ...addresses]);
    syncBuiltinESMExports();
    const other = open();
    try {
      const shared = await other.listen('two-addresses', 0, '');
      for (const { address: host } of addresses) {
        const socket = connect({ port: shared, host });
        await once(socket, 'connect');
        socket.destroy();
      }
    } finally {
      other.kill();
      lookup.mock.restore();
      syncBuiltinESMExports();
    }
  });

  it('fails open calls with UNAVAILABLE when killed', async () => {
    const watching = watch();
    await echo('so that the stream is open');
    const socket = await dial();
    const closed = once(socket.resume(), 'end');
    listener.kill();
    assert.equal((await watching).code, 14);
    await closed;
  });

  it('lets calls continue for only the grace period when stopped', async () => {
    const watching = watch();
    await echo('so that the stream is open');
    const stopped = listener.stop(300);
    const state = () => client.getChannel().getConnectivityState(false);
    await until('the client has read GOAWAY', () => state() !== connectivityState.READY);
    await time.advance(299);
    assert.equal(listener.connections, 1);
    await time.advance(1);
    assert.equal((await watching).code, 14);
    await until('the connection is gone', () => listener.connections === 0);
    await time.advance(100);
    await stopped;
  });
});
