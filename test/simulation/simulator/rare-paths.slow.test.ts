import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type RarePath, rarePaths, takeReachedPaths } from '../../../src/base/rare-paths.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { drawSeeds } from './check-seeds.ts';
import { rarePathGroups } from './rare-path-groups.ts';
import { rarePathScenarios } from './rare-path-scenarios.ts';

/** If one seed in ten reaches a path, this many all miss it with a probability below 1e-9. */
const seedsMax = 200;

describe('rare paths', () => {
  it('each belong to one group or scenario', () => {
    const grouped = rarePathGroups.flatMap(({ paths }) => paths);
    assert.deepEqual([...grouped, ...Object.keys(rarePathScenarios)].sort(), [...rarePaths].sort());
  });

  for (const [index, { name, isInCi, run, paths }] of rarePathGroups.entries()) {
    it(`are reached by ${name}`, { skip: !isInCi && skipUnlessLong }, async (context) => {
      const missing = new Set(paths);
      let runs = 0;
      takeReachedPaths();
      for (const seed of drawSeeds(seedsMax, index * seedsMax)) {
        const { problems } = await run(seed);
        assert.deepEqual(problems, [], [`seed ${seed} of "${name}":`, ...problems].join('\n'));
        runs++;
        for (const path of takeReachedPaths().keys()) missing.delete(path);
        if (missing.size === 0) break;
      }
      context.diagnostic(`${runs} of at most ${seedsMax} seeds`);
      assert.deepEqual([...missing], []);
    });
  }

  for (const [path, run] of Object.entries(rarePathScenarios)) {
    it(`include "${path}" in a scenario`, async () => {
      takeReachedPaths();
      await run();
      assert.ok(takeReachedPaths().has(path as RarePath), 'the scenario missed its path');
    });
  }
});
