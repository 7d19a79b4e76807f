import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { percentileMs, sum } from '../../../../../src/base/latencies.ts';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import type { CallContext, KeyRequest } from '../../../../../src/model/request.ts';
import { CallCounts } from '../../../../../src/server/api/metrics/call-counts.ts';
import type { Handlers } from '../../../../../src/server/api/request/engine.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const context: CallContext = { timeoutMs: 100 };
const request = { kind: 'get', key: new Uint8Array(1), level: 'ONE', isExplained: false } as const;

/** Instruments a partial set of handlers. */
function fixture(handlers: Record<string, (request: KeyRequest) => unknown>) {
  const time = new SimulatedTime();
  const counts = new CallCounts(new SimulatedHost(time));
  const counted = counts.counted(handlers as unknown as Handlers);
  const callsOf = (method: string) => counts.methods.find((calls) => calls.method === method);
  return { time, counted, callsOf };
}

describe('counting calls', () => {
  it('records outcomes and latency per consistency level', async () => {
    const outcomes = [
      undefined,
      new QuorateError('READ_TIMEOUT'),
      new QuorateError('CANCELLED'),
      new TypeError('a bug'),
    ];
    const { time, counted, callsOf } = fixture({
      get: async () => {
        await new Promise<void>((resolve) => time.at(time.nowMs + 8, resolve));
        const error = outcomes.shift();
        if (error !== undefined) throw error;
      },
    });
    for (const level of ['QUORUM', 'ONE', 'ONE', 'ONE'] as const) {
      const answer = Promise.allSettled([counted.get({ ...request, level }, context)]);
      await time.settle(answer);
    }
    const calls = callsOf('get');
    const seen = [...(calls?.levels.values() ?? [])].map(({ level, latencies, ...rest }) => ({
      level,
      ended: sum(latencies.counts),
      sumMs: latencies.sumMs,
      failures: Object.fromEntries(rest.failures),
      failed: rest.failed,
    }));
    assert.equal(calls?.started, 4);
    assert.deepEqual(seen, [
      { level: 'QUORUM', ended: 1, sumMs: 8, failures: {}, failed: 0 },
      {
        level: 'ONE',
        ended: 3,
        sumMs: 24,
        failures: { READ_TIMEOUT: 1, CANCELLED: 1, INTERNAL: 1 },
        // The caller itself cancelled the other one.
        failed: 2,
      },
    ]);
  });

  it('passes through the original promise and synchronous errors', () => {
    const promise = Promise.resolve();
    const error = new QuorateError('INVALID_KEY');
    const { counted, callsOf } = fixture({
      get: () => promise,
      put: () => {
        throw error;
      },
    });
    assert.equal(counted.get(request, context), promise);
    const write = { ...request, kind: 'put', value: undefined } as const;
    assert.throws(() => counted.put(write, context), error);
    assert.equal(callsOf('put')?.levels.get('ONE')?.failures.get('INVALID_KEY'), 1);
  });

  it('counts a stream however it ends', async () => {
    const { time, counted, callsOf } = fixture({
      listEntries: async function* () {
        yield 1;
        await new Promise<void>((resolve) => time.at(time.nowMs + 500, resolve));
        yield 2;
      } as () => unknown,
    });
    const list = async (isLeftEarly: boolean) => {
      const request = { limit: 0, pageToken: Buffer.alloc(0) };
      for await (const _ of counted.listEntries(request, {})) {
        if (isLeftEarly) return;
      }
    };
    await time.settle(list(false));
    await time.settle(list(true));
    const calls = callsOf('listEntries')?.levels.get(undefined);
    assert.deepEqual([...(calls?.failures ?? [])], [['CANCELLED', 1]]);
    assert.ok((percentileMs(calls?.latencies.counts ?? new Float64Array(), 1) ?? 0) > 480);
  });
});
