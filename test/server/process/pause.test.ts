import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Clock } from '../../../src/runtime/clock.ts';
import { restAfter } from '../../../src/server/process/pause.ts';

/** How long a task rests after a step of 2 ms where all timers are late. */
async function restWhereTimersAreLate(lateMs: number, times: number): Promise<number> {
  let nowMs = 2;
  const clock: Clock = {
    monotonicMs: () => nowMs,
    realtimeMs: () => nowMs,
    schedule: (delayMs, callback) => {
      nowMs += delayMs + lateMs;
      callback();
      return { cancel: () => undefined };
    },
  };
  await restAfter(clock, 0, times);
  return nowMs - 2;
}

describe('a rest of a background task', () => {
  it('lasts for some times as long as the step took', async () => {
    assert.equal(await restWhereTimersAreLate(0, 1), 2);
    assert.equal(await restWhereTimersAreLate(0, 9), 18);
    assert.equal(await restWhereTimersAreLate(1, 1), 3);
  });

  it('lasts much longer while others keep the processors busy, and yet ends', async () => {
    assert.ok((await restWhereTimersAreLate(5, 3)) > 100);
    assert.ok((await restWhereTimersAreLate(1_000, 3)) < 3_000);
  });

  it('does not wait for others where the task is urgent', async () => {
    assert.equal(await restWhereTimersAreLate(5, 1), 7);
  });
});
