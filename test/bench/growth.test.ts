/** The configurations and report of the scaling benchmark. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatGrowth, planGrowth } from '../../bench/growth-plan.ts';

describe('scaling benchmark configurations', () => {
  it('differ from the baseline in one dimension', () => {
    assert.deepEqual(planGrowth([10_000_000], [3, 16], [65_536]), [
      { keys: 10_000_000, nodes: 4, valueBytes: 100 },
      { keys: 1_000, nodes: 3, valueBytes: 100 },
      { keys: 1_000, nodes: 16, valueBytes: 100 },
      { keys: 1_000, nodes: 4, valueBytes: 65_536 },
    ]);
  });

  it('are reported even if a measurement was abandoned', () => {
    const size = { keys: 1_000, nodes: 4, valueBytes: 100 };
    const comparison = { tookMs: 61_000, cpuMs: 9_400 };
    const table = formatGrowth([
      { ...size, results: [], startMs: undefined, comparison: undefined },
      { ...size, keys: 10_000_000, results: [], startMs: 1_260, comparison },
    ]);
    const [, without = '', started = ''] = table.split('\n').filter((line) => line !== '');
    assert.match(without, /1,000 .* 4 .* 100/);
    assert.match(started, /10,000,000 .* 1\.3 .* 61\.0 .* 9\.4 /);
  });
});
