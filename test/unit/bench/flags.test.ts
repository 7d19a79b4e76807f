/** Parsing and validation of benchmark flags. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readChoice, readNumbers, readRate } from '../../../bench/support/flags.ts';

describe('the flags of the benchmarks', () => {
  it('accept lists of distinct numbers within bounds', () => {
    assert.deepEqual(readNumbers('1,16,16', '--callers', 256), [1, 16]);
    for (const bad of ['', '0', '1,', '257', '-1', '1;2', '1,2,3,4,5,6,7,8,9']) {
      assert.throws(() => readNumbers(bad, '--callers', 256), /--callers/);
    }
  });

  it('report the flag and its choices for an unknown value', () => {
    assert.equal(readChoice('Kill', ['freeze', 'kill'], '--faults'), 'kill');
    assert.throws(
      () => readChoice('cut', ['freeze', 'kill'], '--faults'),
      /"cut" is not a value for --faults: use one of freeze, kill/,
    );
  });

  it('accept a rate as calls per second or as a percentage of the peak', () => {
    assert.deepEqual(readRate('40'), { kind: 'absolute', perSecond: 40 });
    assert.deepEqual(readRate('150%'), { kind: 'share', ofPeak: 1.5 });
    for (const bad of ['%', '0%', '1001%', '-5%', '1.5%', '1000001']) {
      assert.throws(() => readRate(bad), /--rate/);
    }
  });
});
