/** Real connections to a front, in a time that the test turns. */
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
import { Client, credentials, type ServerWritableStream, type ServiceError } from '@grpc/grpc-js';
import { messageBytesMax, requestBytesInFlightMax } from '../../../src/base/limits.ts';
import type { Clock } from '../../../src/runtime/clock.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { ClientListener } from '../../../src/server/api/client-listener.ts';
import { createServer } from '../../../src/server/api/grpc/create-server.ts';
import { RequestQuota } from '../../../src/server/api/request/request-quota.ts';
import { until } from '../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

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

describe('a port whose doors are all down', () => {
  it('serves its clients itself', async () => {
    const front = new ClientListener({
      ...{ clock: new SystemClock(), server: createServer({}), logger: silentLogger },
      onRequest: (_request, response) => void response.end('served'),
      handOn: () => false,
    });
    const port = await front.listen('127.0.0.1', 0, '');
    const answer = await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } });
    assert.equal(await answer.text(), 'served');
    front.kill();
  });
});

describe('the one port', () => {
  let time: SimulatedTime;
  let front: ClientListener;
  let port: number;
  let client: Client;

  const open = (clock: Clock = new SimulatedHost(time)) => {
    const server = createServer({});
    server.addService(service, {
      echo: (call: { request: Buffer }, answer: (error: null, bytes: Buffer) => void) =>
        answer(null, call.request),
      watch: (call: ServerWritableStream<Buffer, Buffer>) => call.write(call.request),
    });
    return new ClientListener({
      connectionsMax: 10,
      requestQuota: new RequestQuota(),
      ...{ clock, server, logger: silentLogger },
      onRequest: async (incoming, response) => {
        response.end(`${incoming.method} ${incoming.url} ${await text(incoming)}`);
      },
    });
  };
  beforeEach(async () => {
    time = new SimulatedTime();
    front = open();
    port = await front.listen('127.0.0.1', 0, '');
    client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  });
  afterEach(() => {
    client.close();
    front.kill();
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
  /** Opens a stream that never ends by itself. @returns how it ended. */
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

  it('answers gRPC, and HTTP/1.1 of every method', async () => {
    assert.equal(await echo('hello'), 'hello');
    for (const method of ['GET', 'PUT', 'POST', 'PATCH', 'DELETE']) {
      assert.equal(await ask(method, 'body'), `${method} /a body`);
    }
  });

  it('answers requests that arrive byte by byte', async () => {
    const socket = await dial();
    socket.setNoDelay();
    for (const character of 'PUT / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n') {
      await new Promise<void>((resolve) => socket.write(character, () => resolve()));
    }
    assert.match(await text(socket), /^HTTP\/1\.1 200 OK\r\n.*PUT \/ /s);
  });

  it('answers plain requests over HTTP/2 beside calls of gRPC', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const stream = session.request({ ':path': '/b', ':method': 'POST' });
    stream.end('body');
    assert.equal(await text(stream), 'POST /b body');
    session.close();
  });

  it('takes deadlines that are further away than timers reach', async () => {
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

  it('gives up one of the calls whose requests are on their way if all are more than 64 MiB', () =>
    givesUpOne(1));

  it('does so too if their messages are whole, and only the word is missing that no more come', () =>
    givesUpOne(0));

  it('tells clients how long their headers may be', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const [settings]: { maxHeaderListSize?: number }[] = await once(session, 'remoteSettings');
    assert.equal(settings?.maxHeaderListSize, 65_536);
    session.close();
  });

  it('cuts off who says nothing for 10 s, or not enough to know the protocol', async () => {
    const sockets = [await dial(), await dial()];
    sockets[1]?.write('P');
    const ends = sockets.map((socket: Socket) => once(socket.resume(), 'end'));
    // Answered later than the sockets were accepted.
    await ask('GET');
    await time.advance(9_000);
    assert.ok(sockets.every((socket) => !socket.readableEnded));
    await time.advance(1_000);
    await Promise.all(ends);
  });

  it('asks the system to find out when a client is gone without a word', async () => {
    const socket = await dial();
    const hex = (number = 0) => number.toString(16).toUpperCase().padStart(4, '0');
    const ends = new RegExp(`:${hex(port)} \\w+:${hex(socket.localPort)} 01 \\S+ (\\w+):`);
    // 02 is the timer for probes.
    assert.equal(ends.exec(await readFile('/proc/net/tcp', 'utf8'))?.[1], '02');
  });

  it('closes the connection of a gRPC client that says goodbye', async () => {
    await echo('hello');
    assert.equal(front.connections, 1);
    client.close();
    await until('the connection is gone', () => front.connections === 0, 5_000);
  });

  it('takes only so many connections at a time', async () => {
    const sockets = await Promise.all(Array.from({ length: 10 }, dial));
    const last = await dial();
    await once(last.resume(), 'end');
    sockets[0]?.destroy();
    await until('there is room again', async () => (await ask('GET').catch(() => '')) !== '');
  });

  it('is on every address of a host that this machine has', async () => {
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

  it('that is killed ends open calls at once, as UNAVAILABLE', async () => {
    const watching = watch();
    await echo('so that the stream is open');
    const socket = await dial();
    const closed = once(socket.resume(), 'end');
    front.kill();
    assert.equal((await watching).code, 14);
    await closed;
  });

  it('that stops lets a call go on for the time of grace, and no longer', async () => {
    client.close();
    front.kill();
    front = open(new SystemClock());
    port = await front.listen('127.0.0.1', 0, '');
    client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    const watching = watch();
    await echo('so that the stream is open');
    const startMs = performance.now();
    await front.stop(300);
    const tookMs = performance.now() - startMs;
    assert.ok(tookMs >= 290 && tookMs < 3_000, `${tookMs} ms`);
    assert.equal((await watching).code, 14);
  });
});
