/** Drains a real TLS connection while its client keeps calling. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, constants, createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createConnection, type Socket } from 'node:net';
import { it, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import type { ClientConnection } from '../../../../src/model/client-connection.ts';
import { silentLogger as logger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { ClientListener } from '../../../../src/server/api/client-listener.ts';
import { createServer } from '../../../../src/server/api/grpc/create-server.ts';
import { Http2Keepalive } from '../../../../src/server/api/http2-keepalive.ts';
import { readIdentity } from '../../../../src/tls/identity-files.ts';
import { tlsOptions } from '../../../../src/tls/tls-identity.ts';
import { temporaryFolder, until } from '../../../support/processes.ts';
import { ClusterCertificates } from '../../../support/security/cluster-certificates.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** Connects to a listener that records the path of each request, and never responds to `/open`. */
async function connectToListener(context: TestContext) {
  const folder = temporaryFolder();
  const certificates = new ClusterCertificates(folder.path);
  const identity = { current: readIdentity({ certificate: certificates.node('replica0') }) };
  const executed: string[] = [];
  const connections: ClientConnection[] = [];
  const listener = new ClientListener({
    ...{ clock: new SystemClock(), server: createServer({}), logger },
    tls: { identity, isRequired: true },
    onConnection: (_socket, connection) => connections.push(connection),
    onRequest: ({ url = '' }, response) => {
      executed.push(url);
      if (url !== '/open') response.end();
    },
  });
  const port = await listener.listen('127.0.0.1', 0, '');
  const own = readIdentity({ certificate: certificates.client() });
  const session = connect(`https://127.0.0.1:${port}`, tlsOptions(own)).on('error', ignore);
  context.after(() => {
    session.destroy();
    listener.kill();
    folder.remove();
  });
  await once(session, 'connect');
  /** @returns the code with which the stream closed. */
  const request = (path: string) =>
    new Promise<number | undefined>((resolve) => {
      const stream = session.request({ ':path': path }).on('error', ignore).resume();
      stream.on('close', () => resolve(stream.rstCode));
    });
  return { listener, connections, executed, request };
}

for (const action of ['drain', 'stop'] as const) {
  it(`does not execute a call that crosses the GOAWAY of a ${action}`, async (context) => {
    const { listener, connections, executed, request } = await connectToListener(context);
    void request('/open');
    await request('/before');
    await nextTurn();
    const crossing = request('/crossing');
    // The request is now in the socket. The listener reads it before it writes the GOAWAY.
    await nextTurn();
    if (action === 'drain') connections[0]?.drain();
    else void listener.stop(5_000);
    assert.equal(await crossing, constants.NGHTTP2_REFUSED_STREAM);
    assert.deepEqual(executed, ['/open', '/before']);
  });
}

it('keeps a draining connection open while its client acknowledges probes', async (context) => {
  const time = new SimulatedTime();
  const server = createHttp2Server().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  context.after(() => {
    client.destroy();
    server.close();
  });
  client.on('error', ignore).request({ ':path': '/open' }).on('error', ignore);
  const [{ session }] = await once(server, 'stream');
  new Http2Keepalive(new SimulatedHost(time), session);
  session.close();
  await until('the client is draining', () => client.closed && !session.pendingSettingsAck);
  await time.advance(10_000);
  await until('the probe is acknowledged', () => !session.pendingSettingsAck);
  await time.advance(9_000);
  assert.equal(session.destroyed, false);
});

it('closes the socket of a silent HTTP/2 client, although its shutdown never completes', async (context) => {
  const time = new SimulatedTime();
  let served: Socket | undefined;
  const listener = new ClientListener({
    ...{ clock: new SimulatedHost(time), server: createServer({}), logger },
    onConnection: (socket) => {
      served = Object.assign(socket, { _final: ignore });
    },
    onRequest: ignore,
  });
  const client = createConnection(await listener.listen('127.0.0.1', 0, ''), '127.0.0.1');
  context.after(() => {
    client.destroy();
    listener.kill();
  });
  client.on('error', ignore).write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  await once(client, 'data');
  await time.advance(12_000);
  assert.equal(served?.destroyed, false);
  await time.advance(3_000);
  await until('the socket is closed', () => listener.connections === 0);
});

it('closes a TLS connection whose client has left, although its last write never completes', async (context) => {
  const time = new SimulatedTime();
  const folder = temporaryFolder();
  const identity = {
    current: readIdentity({ certificate: new ClusterCertificates(folder.path).node('replica0') }),
  };
  let served: Socket | undefined;
  const listener = new ClientListener({
    ...{ clock: new SimulatedHost(time), server: createServer({}), logger },
    tls: { identity, isRequired: true },
    onConnection: (socket) => {
      served = Object.assign(socket, { _write: ignore, _writev: ignore });
    },
    onRequest: (_request, response) => response.end(),
  });
  context.after(() => {
    listener.kill();
    folder.remove();
  });
  const port = await listener.listen('127.0.0.1', 0, '');
  const client = connectTls(port, '127.0.0.1', tlsOptions(identity.current)).on('error', ignore);
  client.resume().end('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  await until('the client has left', () => served?.readableEnded === true);
  await time.advance(600_000);
  assert.equal(listener.connections, 1);
  await time.advance(60_000);
  await until('the socket is closed', () => listener.connections === 0);
});

function ignore(): void {}
