import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { dotsOf, smoothed } from '../../../dashboard/activity-columns.ts';

describe('a line in the charts', () => {
  it('has no values from the time at which the node stopped until it has heard from its peers', () => {
    const sample = (second: number, reads: number) => ({
      timeMs: second * 1_000,
      reads,
      writes: 0,
      failed: 0,
    });
    const before = [sample(1, 10), sample(3, 10)];
    const after = [0, 0, 12, 30, 30].map((reads, index) => sample(60 + index, reads));
    assert.deepEqual(
      smoothed([...before, ...after]).map(({ reads }) => reads),
      [10, 10, undefined, undefined, undefined, 30, 30],
    );
  });

  it('shows only failures while the node reaches no peer', () => {
    const isolated = { timeMs: 0, reads: 1, writes: 0, failed: 1, isIsolated: true } as const;
    assert.deepEqual(smoothed([isolated]), [{ timeMs: 0, failed: 1 }]);
  });

  it('ends in a dot where it is too short to be seen', () => {
    const busy = Array<number>(20).fill(3);
    const column = [null, 4, 4, 4, 4, null, ...busy, null, 7];
    assert.deepEqual(dotsOf(column), [4, 27]);
    assert.deepEqual(dotsOf(busy), []);
    assert.deepEqual(dotsOf([null, null]), []);
  });
});
