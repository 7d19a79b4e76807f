import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { ClientListener } from '../../../src/server/api/client-listener.ts';
import { createServer } from '../../../src/server/api/grpc/create-server.ts';
import { until } from '../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

async function setUp(context: TestContext) {
  const time = new SimulatedTime();
  const components = {
    clock: new SimulatedHost(time),
    server: createServer({}),
    logger: silentLogger,
  };
  const listener = new ClientListener({
    ...components,
    onRequest: (_, response) => response.writeHead(204).end(),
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
  return { time, port, session, handlerOf };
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
});
