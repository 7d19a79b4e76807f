/** Many cancelled calls on one HTTP/2 connection. The limits depend on a private field of grpc-js. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { constants } from 'node:http2';
import { connect } from 'node:net';
import { it, type TestContext } from 'node:test';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { ClientListener } from '../../../../src/server/api/client-listener.ts';
import { createServer } from '../../../../src/server/api/grpc/create-server.ts';
import { frame, headersFrame, http2Beginning } from '../../../support/network/http2-frames.ts';
import { until } from '../../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const request = (path: string) => ({ ':method': 'POST', ':path': path });
const reset = (id: number) => frame(3, 0, id, Buffer.of(0, 0, 0, constants.NGHTTP2_CANCEL));

/** Connects a raw client with one open request. The listener's clock moves only when the test moves it. */
async function start(context: TestContext) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const warnings: string[] = [];
  const open = new Map<string | undefined, ServerResponse>();
  const listener = new ClientListener({
    clock,
    server: createServer({}),
    logger: { ...silentLogger, warn: (event) => void warnings.push(event) },
    onRequest: ({ url }, response) => void open.set(url, response),
  });
  context.after(() => listener.kill());
  const socket = connect(await listener.listen('127.0.0.1', 0, ''), '127.0.0.1');
  let received = '';
  socket.on('error', () => undefined).on('data', (bytes) => (received += bytes));
  socket.write(http2Beginning(request('/bystander')));
  await until('the first request is open', () => open.has('/bystander'));
  socket.write(frame(4, 1, 0, Buffer.of()));
  let lastId = 1;
  /** Waits until the listener has read everything, or has closed the connection. */
  const send = async (frames: readonly Buffer[]): Promise<void> => {
    received = '';
    socket.write(Buffer.concat([...frames, frame(6, 0, 0, Buffer.from('the ping'))]));
    while (!received.includes('the ping') && !socket.closed) {
      const isOver = new AbortController();
      const next = (event: string) => once(socket, event, isOver).catch(() => undefined);
      await Promise.race([next('data'), next('close')]);
      isOver.abort();
    }
  };
  const newIds = (count: number) => Array.from({ length: count }, () => (lastId += 2));
  const assertServed = async (): Promise<void> => {
    open.get('/bystander')?.end('the response');
    await until('the response arrives', () => received.includes('the response') || socket.closed);
    assert.deepEqual([socket.closed, warnings], [false, []]);
  };
  return { time, clock, socket, warnings, open, send, newIds, assertServed };
}

const opening = (id: number) => headersFrame(id, request('/cancelled'));

it('keeps a connection whose client cancels 3,000 open calls', async (context) => {
  const { send, newIds, assertServed } = await start(context);
  for (let batch = 0; batch < 30; batch++) {
    const ids = newIds(100);
    await send(ids.map(opening));
    await send(ids.map(reset));
  }
  await assertServed();
});

it('keeps a connection whose calls timed out during a stall, and arrive in one read', async (context) => {
  const { send, newIds, assertServed } = await start(context);
  await send(newIds(900).flatMap((id) => [opening(id), reset(id)]));
  await assertServed();
});

it('does not make a call wait for the cancelled calls before it', async (context) => {
  const { time, clock, open, send, newIds } = await start(context);
  for (let batch = 0; batch < 5; batch++) {
    const ids = newIds(100);
    await send(ids.map(opening));
    await send(ids.map(reset));
  }
  await send(newIds(1).map((id) => headersFrame(id, request('/next'))));
  assert.equal(open.has('/next'), false, 'the burst has used up this iteration');
  const iterations = context.mock.method(clock, 'schedule').mock;
  await time.advance(1);
  assert.deepEqual([open.has('/next'), iterations.callCount()], [true, 1]);
});

it('closes a connection that resets streams without end', async (context) => {
  const { socket, send, newIds } = await start(context);
  const [id = 0] = newIds(1);
  await send([opening(id)]);
  const resets = Buffer.concat(Array(10_000).fill(reset(id)));
  for (let batch = 0; batch < 100 && !socket.closed; batch++) await send([resets]);
  assert.equal(socket.closed, true);
});

it('logs no warning when a client closes as grpc-go does, naming its own last stream', async (context) => {
  const { socket, warnings, send } = await start(context);
  await send([frame(7, 0, 0, Buffer.of(0, 0, 0, 1, 0, 0, 0, constants.NGHTTP2_NO_ERROR))]);
  await until('the connection closes', () => socket.closed);
  assert.deepEqual(warnings, []);
});
