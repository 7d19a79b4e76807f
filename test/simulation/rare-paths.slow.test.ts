import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rarePaths, takeReachedPaths } from '../../src/base/rare-paths.ts';
import { checkSeeds } from './check-seeds.ts';

const seedGroups = [
  ['safety', [60, 165, 257, 280, 482, 495, 600, 612, 626, 643, 800, 891, 37_653]],
  ['startup', [55, 182, 275]],
  ['liveness', [29]],
  ['procedures', [141, 234, 270]],
  // These groups run only while a path is missing, since a change to the server can alter any run.
  ['safety', [171, 192, 198, 264, 504, 574, 584, 670, 827, 839, 901, 905, 934]],
  ['startup', [129, 211]],
  ['liveness', [37]],
  ['procedures', [68, 154, 211, 229, 266, 288]],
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
