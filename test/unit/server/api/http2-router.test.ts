import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { connect as connectTcp, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { ClientListener } from '../../../../src/server/api/client-listener.ts';
import { createServer } from '../../../../src/server/api/grpc/create-server.ts';
import { frame, headersFrame, http2Beginning } from '../../../support/network/http2-frames.ts';
import { until } from '../../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

async function setUp(context: TestContext) {
  const time = new SimulatedTime();
  const components = {
    clock: new SimulatedHost(time),
    server: createServer({}),
    logger: silentLogger,
  };
  const listener = new ClientListener({
    ...components,
    onRequest: ({ url = '' }, response) => response.end(Buffer.alloc(Number(url.slice(1)))),
  });
  const port = await listener.listen('127.0.0.1', 0, '');
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined);
  context.after(() => listener.kill());
  const handlerOf = async (method: string, type: string) => {
    const stream = session.request(
      { ':method': method, 'content-type': type },
      { endStream: true },
    );
    const [headers] = await once(stream.resume(), 'response');
    return 'grpc-status' in headers ? 'grpc' : 'http';
  };
  /** Advances the clock a second at a time, so that the node can read its sockets in between. */
  const pass = async (seconds: number, eachSecond?: () => void): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      eachSecond?.();
      await setImmediate();
      await setImmediate();
      await time.advance(1_000);
    }
  };
  /** A gRPC client that has been sent `bytes`, and acknowledges no ping. */
  const rawClient = async (bytes: number): Promise<Socket> => {
    const socket = connectTcp({ port, host: '127.0.0.1', noDelay: true }).on(
      'error',
      () => undefined,
    );
    const download = { ':method': 'GET', ':path': `/${bytes}` };
    const call = { ':method': 'POST', ':path': '/', 'content-type': 'application/grpc' };
    socket.resume().write(Buffer.concat([http2Beginning(download), headersFrame(3, call)]));
    await until('the responses arrive', () => socket.bytesRead > bytes + 150);
    return socket;
  };
  return { time, port, listener, session, handlerOf, pass, rawClient };
}

describe('HTTP/2 on the client port', () => {
  it('treats only POST with a gRPC content type as gRPC', async (context) => {
    const { handlerOf } = await setUp(context);
    assert.equal(await handlerOf('POST', 'application/grpc+proto'), 'grpc');
    assert.equal(await handlerOf('POST', 'application/grpc-web+proto'), 'http');
    assert.equal(await handlerOf('GET', 'application/grpc'), 'http');
  });

  it('pings gRPC clients, but not plain HTTP clients', async (context) => {
    const { time, session, handlerOf } = await setUp(context);
    let pings = 0;
    session.on('ping', () => pings++);
    await handlerOf('GET', 'text/plain');
    await time.advance(65_000);
    await handlerOf('POST', 'application/grpc');
    assert.equal(pings, 0);
    await time.advance(6_000);
    await until('a ping arrives', () => pings === 1);
  });

  it('closes a plain HTTP connection only after load balancers would', async (context) => {
    const { time, session, handlerOf } = await setUp(context);
    for (const idleMs of [600_000, 600_000, 640_000]) {
      assert.equal(await handlerOf('GET', 'text/plain'), 'http');
      await time.advance(idleMs);
    }
    await until('the connection is closed', () => session.closed);
  });

  it('closes a connection that does not acknowledge pings', async (context) => {
    const { time, port } = await setUp(context);
    const socket = connectTcp(port, '127.0.0.1');
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    await once(socket, 'data');
    await time.advance(14_000);
    await until('the connection is closed', () => socket.closed);
  });

  it('keeps a connection open while its client sends data ahead of the acknowledgement', async (context) => {
    const { listener, session, pass, rawClient } = await setUp(context);
    session.destroy();
    const socket = await rawClient(0);
    const windowUpdate = frame(8, 0, 0, Buffer.of(0, 0, 0, 1));
    await pass(60, () => socket.write(windowUpdate));
    assert.equal(listener.connections, 1);
    await pass(4);
    await until('the silent connection is closed', () => socket.closed);
  });

  it('allows time for the responses that are queued ahead of a ping', async (context) => {
    const { listener, session, pass, rawClient } = await setUp(context);
    session.destroy();
    // 8 s at the slowest supported rate.
    const socket = await rawClient(64_000);
    await pass(10 + 3 + 7);
    assert.equal(listener.connections, 1);
    await pass(2);
    await until('the silent connection is closed', () => socket.closed);
  });
});

it('accepts HTTP/1.1 headers up to 64 KiB', async (context) => {
  const { port } = await setUp(context);
  const statusWith = async (bytes: number): Promise<number> =>
    (await fetch(`http://127.0.0.1:${port}/`, { headers: { cookie: 'x'.repeat(bytes) } })).status;
  assert.equal(await statusWith(65_000), 200);
  assert.equal(await statusWith(65_536), 431);
});

it('accepts HTTP/2 headers up to 64 KiB, also before the client has seen the settings', async (context) => {
  const { port } = await setUp(context);
  const responseTo = async (bytes: number, type: string) => {
    const session = connect(`http://127.0.0.1:${port}`, { maxSendHeaderBlockLength: 1e6 });
    context.after(() => session.destroy());
    const headers = { ':method': 'POST', 'content-type': type, cookie: 'a'.repeat(bytes) };
    const [response] = await once(
      session.request(headers, { endStream: true }).resume(),
      'response',
    );
    return response;
  };
  assert.equal((await responseTo(65_000, 'text/plain'))[':status'], 200);
  assert.equal((await responseTo(65_536, 'text/plain'))[':status'], 431);
  const { 'grpc-status': status, 'grpc-message': message } = await responseTo(
    100_000,
    'application/grpc',
  );
  assert.deepEqual([status, message], ['3', 'the headers exceed the limit of 65536 bytes']);
});
