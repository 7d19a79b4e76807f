/**
 * A quota may end a call while that call, or another on its connection, is inside the quota. The
 * requests are raw frames, so that the tests control which bytes arrive together.
 */

import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import {
  GetRequest,
  PipelineRequest,
  PutRequest,
} from '../../../../generated/quorate/v1/key_value.ts';
import { requestBytesInFlightMax, responseQuotaBytesMax } from '../../../../src/base/limits.ts';
import { silentLogger as logger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { ClientListener } from '../../../../src/server/api/client-listener.ts';
import { GrpcServer } from '../../../../src/server/api/grpc/grpc-server.ts';
import { ClientPacer } from '../../../../src/server/api/request/client-pacer.ts';
import { cutOff } from '../../../../src/server/api/request/cut-off.ts';
import { envelope } from '../../../../src/server/api/request/envelopes.ts';
import { RequestQuota } from '../../../../src/server/api/request/request-quota.ts';
import { Delivery, ResponseQuota } from '../../../../src/server/api/request/response-quota.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { fakeConnection } from '../../../support/network/fake-connection.ts';
import { SingleReplicaEngine } from '../../../support/network/http-test-server.ts';
import { frame, headersFrame, http2Beginning } from '../../../support/network/http2-frames.ts';
import { until } from '../../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { textRecord, versionAt } from '../../model/samples.ts';

async function setUp(context: TestContext) {
  const clock = new SystemClock();
  const engine = new SingleReplicaEngine();
  const requestQuota = new RequestQuota();
  const charges = context.mock.method(requestQuota, 'add').mock;
  const time = new SimulatedTime();
  const quotaClock = new SimulatedHost(time);
  const responseQuota = new ResponseQuota(quotaClock, {
    cutOff: (clients) => cutOff({ clock, logger }, clients),
  });
  const components = { clock, logger, engine, responseQuota, pacer: new ClientPacer(clock) };
  const { server, direct, callStreams } = new GrpcServer({ ...components, transportClock: clock });
  const listener = new ClientListener({
    ...{ clock, logger, server, direct, callStreams, requestQuota },
    onRequest: () => assert.fail('every request is gRPC'),
  });
  context.after(() => listener.kill());
  const socket = connect(await listener.listen('127.0.0.1', 0, ''), '127.0.0.1');
  let received = Buffer.of();
  socket.on('error', () => undefined);
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
  });
  /** Sends frames, and waits until the node has charged `count` more chunks. */
  const upload = async (count: number, ...frames: readonly Buffer[]) => {
    const expected = charges.callCount() + count;
    socket.write(Buffer.concat(frames));
    await until('the chunks are charged', () => charges.callCount() === expected);
  };
  /** Adds the newest upload, which fails the test if the quota aborts it. */
  const fill = (bytes: number) => {
    const filler = { bytes: 0, giveUp: () => assert.fail('the quota has room') };
    requestQuota.add(filler, bytes);
    return () => requestQuota.close(filler);
  };
  const endingSoFar = () => endingOf(received);
  const ending = async () => {
    await until('the call ends', () => endingSoFar() !== undefined);
    return endingSoFar();
  };
  return { time, engine, responseQuota, socket, upload, fill, ending, endingSoFar };
}

/** How stream 1 ended: the code of its reset, or `status` for a gRPC status. */
function endingOf(frames: Buffer): number | 'status' | undefined {
  for (let rest = frames; rest.length >= 9; rest = rest.subarray(9 + rest.readUIntBE(0, 3))) {
    if (rest.readUInt32BE(5) !== 1) continue;
    if (rest[3] === 3) return rest[12];
    if (rest[3] === 1 && (rest.readUInt8(4) & 1) === 1) return 'status';
  }
  return undefined;
}

const enhanceYourCalm = 11;
const data = (streamId: number, payload: Uint8Array) => frame(0, 0, streamId, payload);
const lastData = (streamId: number, payload: Uint8Array) => frame(0, 1, streamId, payload);
const headersOf = ({ path }: { path: string }) => ({
  ':method': 'POST',
  ':path': path,
  'content-type': 'application/grpc',
});
const put = PutRequest.fromPartial({
  keyForm: { $case: 'textKey', value: 'a' },
  valueForm: { $case: 'value', value: 'whole' },
});
const message = envelope(PutRequest.encode(put).finish());
const [head, tail] = [message.subarray(0, 7), message.subarray(7)];

describe('a gRPC upload at the limit of the request quota', () => {
  for (const [name, extra] of [
    ['', Buffer.of()],
    [', even with a truncated second message', head],
  ] as const) {
    it(`is answered once its last byte has fitted${name}`, async (context) => {
      const { engine, socket, upload, fill, ending } = await setUp(context);
      await upload(1, http2Beginning(headersOf(methods.put), head));
      fill(requestBytesInFlightMax - message.length - extra.length);
      socket.write(lastData(1, Buffer.concat([tail, extra])));
      assert.deepEqual([await ending(), engine.asked.length], ['status', 1]);
    });
  }

  it('is not executed if its own last chunk aborts it', async (context) => {
    const { engine, socket, upload, fill, ending } = await setUp(context);
    await upload(1, http2Beginning(headersOf(methods.put), head));
    const release = fill(requestBytesInFlightMax - head.length);
    socket.write(lastData(1, tail));
    assert.deepEqual([await ending(), engine.asked.length], [enhanceYourCalm, 0]);
    release();
    fill(requestBytesInFlightMax);
  });

  it('is not executed if another stream aborts it just before it ends', async (context) => {
    const { engine, socket, upload, fill, ending } = await setUp(context);
    const headers = headersOf(methods.put);
    await upload(1, http2Beginning(headers, head));
    await upload(2, data(1, tail), headersFrame(3, headers), data(3, head));
    fill(requestBytesInFlightMax - message.length - head.length);
    socket.write(Buffer.concat([data(3, tail), lastData(1, Buffer.of())]));
    assert.deepEqual([await ending(), engine.asked.length], [enhanceYourCalm, 0]);
  });

  it('resets a pipeline with a code that leaves its running writes unknown', async (context) => {
    const { engine, socket, upload, fill, ending } = await setUp(context);
    engine.instead = () => new Promise(() => undefined);
    const calls = [{ id: 1, request: { $case: 'put', value: put }, timeoutMs: 0 } as const];
    const batch = envelope(PipelineRequest.encode({ calls }).finish());
    socket.write(http2Beginning(headersOf(methods.pipeline), batch));
    await until('the write is running', () => engine.asked.length === 1);
    await upload(1, data(1, batch.subarray(0, 7)));
    fill(requestBytesInFlightMax - 7);
    socket.write(data(1, batch.subarray(7, 8)));
    assert.equal(await ending(), enhanceYourCalm);
  });
});

it('a write that cuts off its own connection gets no status, and leaks no quota', async (context) => {
  const { time, engine, responseQuota, socket, endingSoFar } = await setUp(context);
  // The response exceeds the flow control window, which this client never extends.
  const record = textRecord(versionAt(1), 'x'.repeat(100_000));
  engine.records.set('a', record);
  const get = envelope(
    GetRequest.encode(GetRequest.fromPartial({ keyForm: put.keyForm })).finish(),
  );
  socket.write(http2Beginning(headersOf(methods.put)));
  socket.write(Buffer.concat([headersFrame(3, headersOf(methods.get)), lastData(3, get)]));
  await until('the response stalls', () => responseQuota.bytes > 0);
  await time.advance(2_000);
  const newer = new Delivery({ connection: fakeConnection() });
  responseQuota.add(newer, responseQuotaBytesMax - responseQuota.bytes);
  socket.write(lastData(1, message));
  await until('the connection closes', () => socket.closed);
  assert.notEqual(engine.records.get('a'), record);
  assert.equal(endingSoFar(), undefined);
  responseQuota.close(newer);
  await until('the quota is released', () => responseQuota.bytes === 0);
});
