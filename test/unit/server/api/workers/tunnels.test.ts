import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  connect,
  constants,
  createServer,
  type Http2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { it, type TestContext } from 'node:test';
import { credentials, status } from '@grpc/grpc-js';
import { AcquireRequest, LockServiceClient } from '../../../../../generated/quorate/v1/lock.ts';
import { streamsPerConnectionMax } from '../../../../../src/base/limits.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import {
  type Client,
  ResponseQuota,
} from '../../../../../src/server/api/request/response-quota.ts';
import {
  bindConnection,
  SocketConnection,
} from '../../../../../src/server/api/request/socket-connection.ts';
import { TunnelPort } from '../../../../../src/server/api/workers/tunnel-port.ts';
import { Tunnels } from '../../../../../src/server/api/workers/tunnels.ts';
import { until } from '../../../../support/processes.ts';
import {
  SimulatedHost,
  SimulatedTime,
  settlePromises,
} from '../../../../support/simulated-time.ts';

/** A worker with a response quota of 1 MiB, which tunnels its streams to an engine. */
async function start(context: TestContext) {
  const time = new SimulatedTime();
  const cut: Client[] = [];
  const cutOff = (clients: readonly Client[]) => cut.push(...clients);
  const quota = new ResponseQuota(new SimulatedHost(time), { bytesMax: 1024 * 1024, cutOff });
  const engine = createServer();
  const sockets: { tunnel?: Socket } = {};
  const components = { clock: new SystemClock(), random: new SystemRandom() };
  const port = new TunnelPort(components, (socket) => {
    // As in ClientListener; a half-open socket would keep the process alive.
    socket.allowHalfOpen = false;
    sockets.tunnel = socket;
    engine.emit('connection', socket);
  });
  const tunnels = new Tunnels(
    await port.listen(),
    () => ({ workerId: 0, connection: { id: 1, peer: '', proof: undefined } }),
    quota,
  );
  const worker = createServer().on('stream', (stream: ServerHttp2Stream, headers) =>
    tunnels.proxyStream(stream, headers),
  );
  worker.prependListener('connection', (socket: Socket) =>
    bindConnection(socket, new SocketConnection(socket)),
  );
  await once(worker.listen(0, '127.0.0.1'), 'listening');
  context.after(() => {
    for (const server of [worker, engine, port]) server.close();
  });
  return {
    time,
    cut,
    quota,
    engine,
    worker,
    sockets,
    address: `127.0.0.1:${(worker.address() as AddressInfo).port}`,
  };
}

for (const end of ['destroy', 'resetAndDestroy'] as const) {
  it(`a gRPC call ends as UNAVAILABLE when the engine's end of its tunnel calls ${end}`, async (context) => {
    const { engine, sockets, address } = await start(context);
    const stub = new LockServiceClient(address, credentials.createInsecure());
    context.after(() => stub.close());
    const failed = once(stub.acquire(AcquireRequest.fromPartial({ name: 'a' })), 'error');
    const [stream] = (await once(engine, 'stream')) as [ServerHttp2Stream];
    await once(stream.on('error', () => undefined).resume(), 'end');
    sockets.tunnel?.[end]();
    const [{ code, details }] = await failed;
    assert.equal(code, status.UNAVAILABLE, details);
  });
}

for (const bodyBytes of [15_000, 60_000]) {
  it(`a worker bounds unread responses of ${bodyBytes} bytes that the engine has sent`, async (context) => {
    const { time, cut, quota, engine, address } = await start(context);
    const client = connect(`http://${address}`);
    context.after(() => settlePromises().then(() => client.destroy()));
    await new Promise((resolve) => client.settings({ initialWindowSize: 0 }, resolve));
    let sent = 0;
    engine.on('stream', (stream: ServerHttp2Stream) => {
      stream.respond();
      stream.on('close', () => sent++).end(Buffer.alloc(bodyBytes));
    });
    const responses = Array.from({ length: 40 }, () => client.request({ ':path': '/' }));
    await until('all are charged', () => sent === 40 && quota.bytes >= 40 * bodyBytes);
    await time.advance(60_000);
    const heldBytes = (40 - cut.length) * bodyBytes;
    assert.ok(heldBytes > 256 * 1024 && heldBytes <= 512 * 1024, `${cut.length} were cut off`);
    client.settings({ initialWindowSize: 65_535 });
    for (const body of await Promise.all(responses.map(buffer)))
      assert.equal(body.length, bodyBytes);
    await until('the quota is released', () => quota.bytes === 0);
  });
}

it('a worker keeps as many paused streams as 1.0.0 did', async (context) => {
  const { time, cut, quota, engine, address } = await start(context);
  const client = connect(`http://${address}`);
  context.after(() => settlePromises().then(() => client.destroy()));
  await new Promise((resolve) => client.settings({ initialWindowSize: 0 }, resolve));
  const bodyBytes = 500_000;
  engine.on('stream', (stream: ServerHttp2Stream) => {
    stream.respond();
    stream.end(Buffer.alloc(bodyBytes));
  });
  const responses: Readable[] = [];
  while (responses.length < 6) {
    const chargedBytes = quota.bytes;
    responses.push(client.request({ ':path': '/' }));
    await until('the stream has paused', () => quota.bytes > chargedBytes);
  }
  await time.advance(60_000);
  assert.equal(cut.length, 1, 'half of the quota holds five streams');
  client.settings({ initialWindowSize: 65_535 });
  for (const body of await Promise.all(responses.map(buffer))) assert.equal(body.length, bodyBytes);
});

it('a worker survives a client that disconnects before 100 Continue', async (context) => {
  const { engine, worker, address } = await start(context);
  const client = connect(`http://${address}`);
  const ask = () => client.request({ ':method': 'PUT', ':path': '/', expect: '100-continue' });

  const arrived = once(worker, 'stream');
  ask().on('error', () => undefined);
  const [passed] = (await once(engine, 'stream')) as [ServerHttp2Stream];
  const [left] = (await arrived) as [ServerHttp2Stream];
  // A stream is briefly in this state after a disconnect, until its data is consumed.
  Object.defineProperty(left, 'closed', { value: true, configurable: true });
  passed.additionalHeaders({ ':status': 100 });

  const staying = ask();
  const [next] = (await once(engine, 'stream')) as [ServerHttp2Stream];
  next.additionalHeaders({ ':status': 100 });
  await once(staying, 'continue');
  next.respond({ ':status': 204 }, { endStream: true });
  const [headers] = await once(staying, 'response');
  assert.equal(headers[':status'], 204);
  // Node cannot tear down a stream that only pretends to be closed.
  Reflect.deleteProperty(left, 'closed');
  client.destroy();
});

/** Connects a client to a worker whose engine holds every request until the test responds. */
async function startHolding(context: TestContext) {
  const { engine, worker, address } = await start(context);
  const held: ServerHttp2Stream[] = [];
  const tunnels = new Set<Http2Session>();
  engine.on('stream', (stream: ServerHttp2Stream) =>
    held.push(stream.on('error', () => undefined)),
  );
  engine.on('session', (session) => {
    tunnels.add(session.once('close', () => tunnels.delete(session)));
  });
  const client = connect(`http://${address}`);
  context.after(() => settlePromises().then(() => client.destroy()));
  const open = async (count: number) => {
    const expected = held.length + count;
    const streams = Array.from({ length: count }, () => client.request({ ':path': '/' }));
    for (const stream of streams) stream.on('error', () => undefined);
    await until('the engine has the requests', () => held.length === expected);
    return streams;
  };
  return { engine, worker, client, held, tunnels, open };
}

it('a response is relayed whole although its tunnel has closed', async (context) => {
  const { client, held, tunnels, open } = await startHolding(context);
  await new Promise((resolve) => client.settings({ initialWindowSize: 20_000 }, resolve));
  const [reader = assert.fail()] = await open(1);
  const [response = assert.fail()] = held;
  for (const tunnel of tunnels) tunnel.close();

  // The tunnel ends while the client's flow control holds most of the response in the worker.
  response.respond();
  for (let chunk = 0; chunk < 6; chunk++)
    await new Promise((resolve) => response.write(Buffer.alloc(10_000), resolve));
  response.end();
  await until('the engine has ended the tunnel', () =>
    [...tunnels].every(({ destroyed }) => destroyed),
  );
  // A round trip lets the worker notice.
  await new Promise((resolve) => client.settings({}, resolve));
  assert.equal((await buffer(reader)).length, 60_000);
  await until('the tunnel has closed', () => tunnels.size === 0);
  await open(1);
  assert.equal(tunnels.size, 1);
});

it('a worker relays cancellations and extra streams on one tunnel', async (context) => {
  const { engine, worker, client, held, tunnels, open } = await startHolding(context);
  for (const server of [engine, worker])
    server.updateSettings({ maxConcurrentStreams: streamsPerConnectionMax });
  const [bystander = assert.fail()] = await open(1);
  const maxConcurrentStreams = streamsPerConnectionMax + 512;
  for (const tunnel of tunnels) tunnel.settings({ maxConcurrentStreams });
  await until(
    'the client has the extra streams',
    () => client.remoteSettings.maxConcurrentStreams === maxConcurrentStreams,
  );
  for (const stream of await open(500)) stream.close(constants.NGHTTP2_CANCEL);
  await until('the engine sees the cancellations', () =>
    held.slice(1).every(({ closed }) => closed),
  );
  await open(1);
  assert.equal(tunnels.size, 1);

  held[0]?.respond();
  held[0]?.end('granted');
  assert.equal(await text(bystander), 'granted');
});
