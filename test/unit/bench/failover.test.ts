/** The figures of the failover benchmark. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { outageOf, windowMs } from '../../../bench/failover/outage.ts';

describe('the failover benchmark', () => {
  const faultMs = 10_000;

  it('ignores waiting time and failures before the fault', () => {
    const operations = [
      { startMs: 0, endMs: 8_000, failedAtMs: [2_000] },
      { startMs: 9_000, endMs: 10_700, failedAtMs: [9_500, 10_200] },
      { startMs: 11_000, endMs: 11_100, failedAtMs: [] },
    ];
    assert.deepEqual(outageOf(operations, faultMs), { pauseMs: 700, failedCalls: 1 });
  });

  it('ignores waiting time and failures after the window', () => {
    const operations = [{ startMs: 9_990, endMs: 16_000, failedAtMs: [12_000, 14_000, 16_000] }];
    assert.deepEqual(outageOf(operations, faultMs), { pauseMs: windowMs, failedCalls: 2 });
  });
});
