import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rarePaths, takeReachedPaths } from '../../src/base/rare-paths.ts';
import { checkSeeds } from './check-seeds.ts';

const seedGroups = [
  ['safety', [113, 252, 260, 280, 370, 436, 600, 643, 967, 37_653, 200_800]],
  ['startup', [4, 26]],
  ['liveness', [37]],
  ['procedures', [13, 26, 46, 53, 93]],
  // These groups run only while a path is missing, since a change to the server can alter any run.
  ['safety', [289, 338, 415, 518, 562, 680, 718, 833, 839, 891]],
  ['startup', [12, 14]],
  ['liveness', [29]],
  ['procedures', [5, 20, 41, 44, 92]],
] as const;

describe('the simulator', () => {
  it('reaches every rare path with default profiles', async (context) => {
    const missing = new Set(rarePaths);
    for (const [mode, seeds] of seedGroups) {
      if (missing.size === 0) break;
      await checkSeeds(seeds, context, mode);
      for (const path of takeReachedPaths().keys()) missing.delete(path);
    }
    assert.deepEqual([...missing], []);
  });
});
