import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isSoak } from '../../support/long-suite.ts';
import type { Call } from '../checkers/history.ts';
import { drawSeeds } from './check-seeds.ts';
import { modes } from './modes.ts';
import type { Profile } from './profile.ts';
import { runSeed } from './run-seed.ts';
import { countTransactions } from './transactors.ts';

const calm: Partial<Profile> = {
  hasTransactions: true,
  nodes: 3,
  faults: 0,
  durationMs: 3_000,
  timeoutsMs: [2_000],
  slowFrames: 0,
  slowFlushes: 0,
  delayMsMax: 3,
  flushMsMax: 5,
  transactors: 3,
  transactionKeys: 12,
  sharedSteps: 0.15,
  expiring: 0,
  enablesAfterMs: undefined,
};

describe('transactions beside other calls', () => {
  for (const mode of ['safety', 'dense'] as const) {
    it(`uphold every guarantee in the ${mode} mode`, async () => {
      for (const seed of drawSeeds(isSoak ? 100 : 3)) {
        const { problems } = await modes[mode]({ seed, profile: { hasTransactions: true } });
        const command = `npm run simulate -- --mode ${mode} --transactions --from ${seed} --seeds 1`;
        assert.deepEqual(problems, [], command);
      }
    });
  }

  it('all get an answer from a healthy cluster, and most are applied', async () => {
    const calls: Call[] = [];
    for (const seed of drawSeeds(2)) {
      const run = await runSeed({ seed, profile: calm });
      assert.deepEqual(run.problems, [], `seed ${seed}`);
      calls.push(...run.calls);
    }
    const { applied, unmet, failed, uncertain } = countTransactions(calls);
    assert.deepEqual({ failed, uncertain }, { failed: 0, uncertain: 0 });
    assert.ok(applied > 2 * unmet, `${applied} were applied, and ${unmet} had an unmet condition`);
  });

  it('are refused until they are enabled, and are deterministic', async () => {
    const [seed = 0] = drawSeeds(1);
    const profile = { ...calm, enablesAfterMs: 1_000 };
    const [one, again] = [await runSeed({ seed, profile }), await runSeed({ seed, profile })];
    const { applied, failed } = countTransactions(one.calls);
    assert.deepEqual(one.problems, [], `seed ${seed}`);
    assert.ok(applied > 0 && failed > 0, `${applied} were applied, and ${failed} refused`);
    assert.equal(again.hash, one.hash);
  });
});
