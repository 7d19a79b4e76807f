import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { drawSeeds } from './check-seeds.ts';
import { modes } from './modes.ts';

describe('a cluster that loses whole zones', () => {
  for (const mode of ['safety', 'liveness'] as const) {
    it(`passes the ${mode} checks`, async () => {
      for (const seed of drawSeeds(4)) {
        const { faults, problems } = await modes[mode]({ seed, profile: { hasZones: true } });
        assert.ok(faults.some(({ kind }) => kind.endsWith('-zone')));
        assert.deepEqual(
          problems,
          [],
          `npm run simulate -- --zones --mode ${mode} --from ${seed} --seeds 1`,
        );
      }
    });
  }
});
