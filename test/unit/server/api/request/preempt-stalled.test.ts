import assert from 'node:assert/strict';
import { it } from 'node:test';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import type { Handlers } from '../../../../../src/server/api/request/engine.ts';
import { preemptStalled } from '../../../../../src/server/api/request/preempt-stalled.ts';
import { stalledAfterMs } from '../../../../../src/server/api/request/response-quota.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

it('a stream that fails as OVERLOADED preempts another, even if it was unread for longer', async () => {
  const time = new SimulatedTime();
  const ended: string[] = [];
  async function* watch(name: string) {
    try {
      yield 'response';
      throw QuorateError.overloaded({}, 'no capacity');
    } finally {
      ended.push(name);
    }
  }
  const handlers = preemptStalled(new SimulatedHost(time), { watch } as unknown as Handlers);
  const stall = async (name: string) => {
    const responses = handlers.watch(name as never, {}) as AsyncGenerator<unknown>;
    await responses.next();
    await time.advance(stalledAfterMs + 1);
    return responses;
  };
  const older = await stall('older');
  const newer = await stall('newer');
  await assert.rejects(older.next(), /no capacity/);
  assert.deepEqual(ended, ['older', 'newer']);
  await assert.rejects(newer.next(), /was not read/);
  assert.deepEqual(ended, ['older', 'newer']);
});
