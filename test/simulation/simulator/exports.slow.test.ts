import assert from 'node:assert/strict';
import { it } from 'node:test';
import { isSoak } from '../../support/long-suite.ts';
import { drawSeeds } from './check-seeds.ts';
import { runSeed } from './run-seed.ts';

// A single seed may have no majority for most of its time, so the modes require no share of successes.
it('completes most exports under random faults, and each holds one instant', async (context) => {
  const profile = {
    ...{
      exporters: 2,
      clients: 4,
      restMsMax: 300,
      durationMs: 6_000,
      faults: 2,
      faultMsMax: 1_500,
    },
    ...{ bulkKeys: 0, listers: 0, watchers: 0 },
  };
  let [started, completed] = [0, 0];
  for (const seed of drawSeeds(isSoak ? 100 : 6)) {
    const { problems, exports } = await runSeed({ seed, profile });
    assert.deepEqual(problems, [], `seed ${seed}`);
    started += exports?.started ?? 0;
    completed += exports?.completed ?? 0;
  }
  const summary = `${completed} of ${started} exports completed`;
  assert.ok(completed > started / 2, summary);
  context.diagnostic(summary);
});
