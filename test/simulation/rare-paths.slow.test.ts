import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rarePaths, takeReachedPaths } from '../../src/base/rare-paths.ts';
import { checkSeeds } from './check-seeds.ts';

const seedGroups = [
  ['safety', [13, 23, 24, 50, 57, 73, 111, 142, 149, 198, 643, 37_653]],
  ['startup', [129, 275]],
  ['dense', [189]],
  ['liveness', [29]],
  ['procedures', [15, 31, 80, 154, 234, 270]],
  // These groups run only while a path is missing, since a change to the server can alter any run.
  ['safety', [36, 60, 137, 171, 280, 495, 574, 600, 612, 626, 827, 901]],
  ['startup', [55, 182, 211]],
  ['liveness', [37]],
  ['procedures', [4, 19, 22, 68, 229, 266]],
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
