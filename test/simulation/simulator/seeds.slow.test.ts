import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { byLength } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { runSeed } from './run-seed.ts';

const replayedSeeds = drawSeeds(byLength({ ci: 1, release: 2, soak: 5 }));

describe('a cluster of real engines in virtual time', () => {
  it('upholds every guarantee under random faults', (context) =>
    checkSeeds(
      drawSeeds(byLength({ ci: 4, release: 8, soak: 995 }), replayedSeeds.length),
      context,
    ));

  it('upholds every guarantee and is deterministic for a given seed', async () => {
    for (const seed of replayedSeeds) {
      const [one, again] = [await runSeed({ seed }), await runSeed({ seed })];
      assert.deepEqual(one.problems, [], `npm run simulate -- --from ${seed} --seeds 1`);
      assert.equal(again.hash, one.hash, `seed ${seed}`);
    }
  });

  it('runs differently with another seed', async () => {
    const profile = { nodes: 3, faults: 0, durationMs: 500 };
    const [one, other] = [await runSeed({ seed: 1, profile }), await runSeed({ seed: 2, profile })];
    assert.notEqual(one.hash, other.hash);
  });

  it('can be replayed with a subset of its faults', async () => {
    const profile = { nodes: 3, faults: 4, faultKinds: ['kill'], durationMs: 1_500 } as const;
    const all = await runSeed({ seed: 1, profile });
    const none = await runSeed({ seed: 1, profile, keptFaults: [] });
    assert.ok(all.faults.length > 0);
    assert.notEqual(none.hash, all.hash);
    assert.deepEqual(none.problems, []);
  });
});
