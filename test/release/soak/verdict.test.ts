import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CallLog, WrongResult } from './call-log.ts';
import { isCounterCorrect, memoryTrends } from './verdict.ts';

describe('the soak verdict', () => {
  it('excuses only errors that overlap an outage, and never a wrong result', async () => {
    const calls = new CallLog(() => undefined);
    const startMs = performance.now();
    calls.fail('before', 'error');
    await calls.outage(async () => {
      calls.fail('during', 'error');
      calls.fail('wrong', new WrongResult('lost'));
    });
    calls.fail('in flight', 'error', startMs);
    calls.fail('after', 'error', performance.now() + 1);
    assert.deepEqual(
      [...calls.failures.keys()],
      ['before: error', 'wrong: Error: lost', 'after: error'],
    );
    assert.equal(calls.total('excused'), 2);
  });

  it('bounds a counter by its acknowledged and uncertain increments', () => {
    const counter = { key: 'n', acknowledged: 5, uncertain: 1 };
    assert.deepEqual(
      [4, 5, 6, 7, undefined].filter((value) => isCounterCorrect(counter, value)),
      [5, 6],
    );
  });

  it('tells a leak from the sawtooth of garbage collection', () => {
    const verdictAt = (leakMiB: number, length: number) => {
      const samples = Array.from({ length }, (_, index) => {
        const heapMiB = 20 + (index % 30) + index * leakMiB;
        return { name: 'node', pid: 1, atMs: index * 2_000, rssMiB: 100, heapMiB };
      });
      return memoryTrends(samples)[0]?.verdict;
    };
    assert.equal(verdictAt(0, 450), 'level');
    assert.equal(verdictAt(0.05, 450), 'growing');
    assert.equal(verdictAt(0, 20), 'too short to judge');
  });

  it('finds a leak outside the heap that is too small to show in resident memory', () => {
    const samples = Array.from({ length: 450 }, (_, index) => {
      const usage = { heapMiB: 20, externalMiB: 5 + index * 0.05, rssMiB: 100 + index * 0.05 };
      return { name: 'node', pid: 1, atMs: index * 2_000, ...usage };
    });
    const growing = memoryTrends(samples).filter(({ verdict }) => verdict === 'growing');
    assert.deepEqual(
      growing.map(({ measure }) => measure),
      ['externalMiB'],
    );
  });
});
