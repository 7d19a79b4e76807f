import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { describe, it } from 'node:test';
import type { StatusObject } from '@grpc/grpc-js';
import { messageBytesMax, valueBytesMax } from '../../../../../src/base/limits.ts';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import type { CallContext } from '../../../../../src/model/request.ts';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { unary } from '../../../../../src/server/api/grpc/bind-methods.ts';
import type { UnaryCall } from '../../../../../src/server/api/request/call-context.ts';
import { ClientPacer } from '../../../../../src/server/api/request/client-pacer.ts';
import { ResponseQuota } from '../../../../../src/server/api/request/response-quota.ts';
import { errorFromWire, statusDetailsKey } from '../../../../../src/wire/error-status.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

type Handle = (request: string, context: CallContext) => Promise<string> | string;
type Answer = { error: Partial<StatusObject> | null; response: string | null | undefined };

const transportClock = new SimulatedHost(new SimulatedTime());
const responseQuota = new ResponseQuota(transportClock, { cutOff: () => undefined });

/** Calls a handler as gRPC does. */
function call(handle: Handle, deadline: Date | number, request = 'request') {
  const emitter = new EventEmitter();
  const fields = { request: Buffer.from(request), getDeadline: () => deadline };
  const fake = Object.assign(emitter, fields) as unknown as UnaryCall;
  const answer = new Promise<Answer>((resolve) => {
    const handler = unary(
      {
        transportClock,
        logger: silentLogger,
        responseQuota,
        pacer: new ClientPacer(transportClock),
      },
      handle,
      { decode: String, encode: Buffer.from },
    );
    handler(fake, (error, response) => resolve({ error, response: response?.toString() }));
  });
  return { answer, emitter };
}

async function timeoutOf(deadline: Date | number): Promise<number> {
  let timeoutMs = -1;
  const handle: Handle = (_request, context) => {
    timeoutMs = context.timeoutMs;
    return '';
  };
  await call(handle, deadline).answer;
  return timeoutMs;
}

describe('a unary handler', () => {
  it('responds with a synchronous or asynchronous result', async () => {
    const echo: Handle = (request) => `${request}!`;
    const later: Handle = async (request) => `${request}!`;
    for (const handle of [echo, later]) {
      assert.deepEqual(await call(handle, Infinity).answer, { error: null, response: 'request!' });
    }
  });

  it('converts a thrown or rejected error to a status with details', async () => {
    const error = new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2, alive: 1 });
    const now: Handle = () => {
      throw error;
    };
    const later: Handle = async () => {
      throw error;
    };
    for (const handle of [now, later]) {
      const { error: status } = await call(handle, Infinity).answer;
      assert.equal(status?.code, 14);
      const [details] = status.metadata?.get(statusDetailsKey) ?? [];
      assert.ok(Buffer.isBuffer(details));
      assert.deepEqual(errorFromWire(14, '', details, true).details, error.details);
    }
  });

  it('converts any other exception to INTERNAL', async () => {
    const handle: Handle = () => {
      throw new TypeError('no such thing');
    };
    assert.equal((await call(handle, Infinity).answer).error?.code, 13);
  });

  it('times out after 2 s by default', async () => {
    assert.equal(await timeoutOf(Infinity), 2_000);
  });

  it('times out after 30 s at most', async () => {
    assert.equal(await timeoutOf(transportClock.realtimeMs() + 3_600_000), 30_000);
  });

  it('times out early enough for its response to meet the deadline', async () => {
    for (const [givenMs, leftMs] of [
      [10_000, 9_950],
      [1_000, 950],
      [400, 380],
      [100, 95],
      [20, 15],
    ] as const) {
      const atMs = transportClock.realtimeMs() + givenMs;
      assert.equal(await timeoutOf(atMs), leftMs, `of ${givenMs} ms`);
      assert.equal(await timeoutOf(new Date(atMs)), leftMs);
    }
  });

  it('has no time left after the deadline', async () => {
    assert.equal(await timeoutOf(transportClock.realtimeMs() - 1), 0);
    assert.equal(await timeoutOf(transportClock.realtimeMs() + 3), 0);
  });

  it('is notified of cancellation', async () => {
    let cancels = 0;
    const handle: Handle = (_request, context) => {
      context.onCancel?.(() => cancels++);
      return '';
    };
    const { emitter, answer } = call(handle, Infinity);
    await answer;
    assert.equal(cancels, 0);
    emitter.emit('cancelled');
    assert.equal(cancels, 1);
  });
});

describe('the message size limit', () => {
  it('fits the largest value, including as JSON', () => {
    assert.ok(messageBytesMax > 2 * valueBytesMax);
  });
});
