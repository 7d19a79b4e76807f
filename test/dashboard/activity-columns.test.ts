import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { dotsOf, withGaps } from '../../dashboard/activity-columns.ts';

const nothing = (seconds: number) => Array<undefined>(seconds).fill(undefined);

describe('a line in the charts', () => {
  it('bridges idle periods of up to a minute and breaks at longer ones', () => {
    const short = [4, ...nothing(59), 5];
    assert.deepEqual(withGaps(short), short);
    const long = withGaps([4, ...nothing(300), 5]);
    assert.equal(long.length, 302);
    assert.ok(long.includes(null));
    assert.deepEqual([long[0], long[301]], [4, 5]);
  });

  it('ends in a dot where it is too short to be seen', () => {
    const busy = Array<number>(20).fill(3);
    const column = [null, 4, 4, undefined, 4, null, ...busy, null, 7];
    assert.deepEqual(dotsOf(column), [4, 27]);
    assert.deepEqual(dotsOf(busy), []);
    assert.deepEqual(dotsOf(nothing(5)), []);
  });
});
