import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Clock } from '../../../../src/runtime/clock.ts';
import { throttleAfter } from '../../../../src/server/process/throttle.ts';

const stepMs = 2;

/** How long `throttleAfter` sleeps after one step of work if every timer fires `lagMs` late. */
async function sleepMsWith({ lagMs, factor }: { lagMs: number; factor: number }): Promise<number> {
  let nowMs = stepMs;
  const clock: Clock = {
    monotonicMs: () => nowMs,
    realtimeMs: () => nowMs,
    schedule: (delayMs, callback) => {
      nowMs += delayMs + lagMs;
      callback();
      return { cancel: () => undefined };
    },
  };
  await throttleAfter(clock, 0, factor);
  return nowMs - stepMs;
}

describe('background throttling', () => {
  it('sleeps for a multiple of the step duration', async () => {
    assert.equal(await sleepMsWith({ lagMs: 0, factor: 1 }), stepMs);
    assert.equal(await sleepMsWith({ lagMs: 0, factor: 9 }), 9 * stepMs);
    assert.equal(await sleepMsWith({ lagMs: 1, factor: 1 }), stepMs + 1);
  });

  it('backs off further under CPU contention, up to a limit', async () => {
    // A lag above 2 ms adds a second sleep of 20 times the lag: (6 + 5) + (100 + 5) = 116 ms.
    assert.ok((await sleepMsWith({ lagMs: 5, factor: 3 })) > 100);
    // At most 25 ms of lag is multiplied: (6 + 1,000) + (500 + 1,000) = 2,506 ms.
    assert.ok((await sleepMsWith({ lagMs: 1_000, factor: 3 })) < 3_000);
  });

  it('skips the contention backoff for urgent work', async () => {
    // A factor of 1 marks the work as urgent.
    assert.equal(await sleepMsWith({ lagMs: 5, factor: 1 }), stepMs + 5);
  });
});
