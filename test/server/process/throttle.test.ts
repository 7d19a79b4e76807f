import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Clock } from '../../../src/runtime/clock.ts';
import { throttleAfter } from '../../../src/server/process/throttle.ts';

/** How long a task sleeps after a 2 ms step when all timers fire late. */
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
  await throttleAfter(clock, 0, times);
  return nowMs - 2;
}

describe('background throttling', () => {
  it('sleeps for a multiple of the step duration', async () => {
    assert.equal(await restWhereTimersAreLate(0, 1), 2);
    assert.equal(await restWhereTimersAreLate(0, 9), 18);
    assert.equal(await restWhereTimersAreLate(1, 1), 3);
  });

  it('backs off further under CPU contention, up to a limit', async () => {
    assert.ok((await restWhereTimersAreLate(5, 3)) > 100);
    assert.ok((await restWhereTimersAreLate(1_000, 3)) < 3_000);
  });

  it('skips the contention backoff for urgent work', async () => {
    assert.equal(await restWhereTimersAreLate(5, 1), 7);
  });
});
