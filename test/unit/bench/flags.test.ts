/** Parsing and validation of benchmark flags. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  readChoice,
  readIntensities,
  readNumbers,
  readRates,
} from '../../../bench/framework/flags.ts';

const none = { inFlight: undefined, rate: undefined, path: 'unary' } as const;

describe('the flags of the benchmarks', () => {
  it('accept lists of distinct numbers within bounds', () => {
    assert.deepEqual(readNumbers('1,16,16', '--in-flight', 256), [1, 16]);
    for (const bad of ['', '0', '1,', '257', '-1', '1;2', '1,2,3,4,5,6,7,8,9']) {
      assert.throws(() => readNumbers(bad, '--in-flight', 256), /--in-flight/);
    }
  });

  it('report the flag and its choices for an unknown value', () => {
    assert.equal(readChoice('Disk', ['memory', 'disk'], '--storage'), 'disk');
    assert.throws(
      () => readChoice('tape', ['memory', 'disk'], '--storage'),
      /"tape" is not a value for --storage: use one of memory, disk/,
    );
  });

  it('select a closed loop unless a rate is given', () => {
    assert.deepEqual(
      readIntensities(none).map((each) => each.kind === 'closed' && each.inFlight),
      [1, 16, 64],
    );
    const open = { kind: 'open', perSecond: 500 } as const;
    assert.deepEqual(readIntensities({ ...none, rate: '500' }), [open]);
  });

  it('measure peak throughput first when a rate is a percentage', () => {
    assert.deepEqual(readIntensities({ ...none, inFlight: '64', rate: '150%,40' }), [
      { kind: 'closed', inFlight: 64 },
      { kind: 'share', ofPeak: 1.5 },
      { kind: 'open', perSecond: 40 },
    ]);
    for (const bad of ['%', '0%', '1001%', '-5%', '1.5%', '1000001']) {
      assert.throws(() => readRates(bad), /--rate/);
    }
  });

  it('reject a rate combined with a concurrency, naming both flags', () => {
    assert.throws(
      () => readIntensities({ ...none, rate: '500', inFlight: '16' }),
      /--rate and --in-flight/,
    );
  });

  it('reject unary concurrency above the connection limit and suggest a fix', () => {
    assert.throws(
      () => readIntensities({ ...none, inFlight: '16,257' }),
      /--in-flight 257.*--path/,
    );
    assert.equal(readIntensities({ ...none, inFlight: '257', path: 'pipelined' }).length, 1);
  });
});
