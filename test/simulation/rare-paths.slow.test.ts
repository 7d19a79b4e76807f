import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rarePaths, takeReachedPaths } from '../../src/base/rare-paths.ts';
import { checkSeeds } from './check-seeds.ts';

const seedGroups = [
  ['safety', [1, 17, 21, 23, 38, 48, 60, 98, 111, 685, 1_969, 2_965, 2_970, 3_061, 3_634, 10_001]],
  ['safety', [8, 377, 615, 698, 8_658, 21_979, 3_487_315]],
  ['liveness', [0, 8]],
  ['procedures', [13, 20, 30, 41, 49, 119]],
  ['startup', [12, 14]],
  // These groups run only while a path is missing, since a change to the server can alter any run.
  ['safety', [10_002, 10_005, 30, 259, 280, 10_009, 10_033]],
  ['liveness', [17, 33]],
  ['procedures', [1, 5, 6, 47]],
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
