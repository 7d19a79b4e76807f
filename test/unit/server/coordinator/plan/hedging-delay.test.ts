import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { HedgingDelay } from '../../../../../src/server/coordinator/plan/hedging-delay.ts';
import { SeededRandom } from '../../../../support/simulated-time.ts';

/** Trains on 1,000 samples, then returns the fraction of 1,000 more that would be hedged. */
function partTooSlow(answerMs: () => number): number {
  const patience = new HedgingDelay();
  for (let answer = 0; answer < 1_000; answer++) patience.answered(answerMs());
  let slow = 0;
  for (let answer = 0; answer < 1_000; answer++) {
    const ms = answerMs();
    if (ms > patience.ms) slow++;
    patience.answered(ms);
  }
  return slow / 1_000;
}

describe('HedgingDelay', () => {
  it('is 50 ms before the first sample', () => {
    assert.equal(new HedgingDelay().ms, 50);
  });

  it('stays between 5 and 50 ms', () => {
    const [quick, slow] = [new HedgingDelay(), new HedgingDelay()];
    for (let answer = 0; answer < 100; answer++) {
      quick.answered(0.3);
      slow.answered(1_900);
    }
    assert.deepEqual([quick.ms, slow.ms], [5, 50]);
  });

  it('hedges few reads at any typical latency', () => {
    const random = new SeededRandom(7);
    for (const meanMs of [3, 8, 14]) {
      const part = partTooSlow(() => -Math.log(1 - random.fraction()) * meanMs);
      assert.ok(part < 0.08, `${part} at ${meanMs} ms`);
      assert.ok(partTooSlow(() => meanMs * (0.5 + random.fraction())) < 0.01);
    }
  });

  it('adapts up and down within tens of samples', () => {
    const patience = new HedgingDelay();
    const learn = (ms: number, answers: number) => {
      for (let answer = 0; answer < answers; answer++) patience.answered(ms);
    };
    learn(1, 50);
    learn(20, 30);
    assert.ok(patience.ms > 20, `${patience.ms}`);
    learn(1, 60);
    assert.ok(patience.ms < 8, `${patience.ms}`);
  });
});
