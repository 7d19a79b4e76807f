import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { RepairMode } from '../../../src/model/repair-mode.ts';
import { powerCutHistory } from '../../support/disk/power-cut-history.ts';
import { isSoak } from '../../support/long-suite.ts';
import { drawSeeds } from './check-seeds.ts';

const cyclesPerRun = 10;
const seeds = drawSeeds(isSoak ? 100 : 14);

/** Most runs disable read repair, so convergence depends on hints and anti-entropy alone. */
const modes: readonly RepairMode[] = ['HINTED-HANDOFF', 'HINTED-HANDOFF', 'BOTH'];

describe('power cuts of one node or all nodes', () => {
  it(`lose no acknowledged write in ${seeds.length * cyclesPerRun} cycles`, async (t) => {
    const totals = { acknowledged: 0, uncertain: 0, reads: 0 };
    for (const seed of seeds) {
      const mode = modes[seed % modes.length] ?? 'BOTH';
      const outcome = await powerCutHistory({ seed, mode, cycles: cyclesPerRun });
      assert.deepEqual(outcome.problems, [], `seed ${seed}, ${mode}`);
      totals.acknowledged += outcome.acknowledged;
      totals.uncertain += outcome.uncertain;
      totals.reads += outcome.reads;
    }
    t.diagnostic(
      `seeds ${seeds[0]} to ${seeds.at(-1)}, ${seeds.length * cyclesPerRun} cycles: ${totals.acknowledged} acknowledged, ${totals.uncertain} uncertain, ${totals.reads} reads, lost = 0`,
    );
    assert.ok(totals.acknowledged > 100 * seeds.length, 'most writes are acknowledged');
  });
});
