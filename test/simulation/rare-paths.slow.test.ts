import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rarePaths, takeReachedPaths } from '../../src/base/rare-paths.ts';
import { checkSeeds } from './check-seeds.ts';

describe('the simulator', () => {
  it('reaches every rare path with default profiles', async (context) => {
    await checkSeeds([1, 17, 21, 38, 10_001, 10_009, 10_033], context, 'safety');
    await checkSeeds([0, 8, 17, 33], context, 'liveness');
    await checkSeeds([1, 5, 6, 16, 44, 63], context, 'procedures');
    const reached = takeReachedPaths();
    assert.deepEqual(
      rarePaths.filter((path) => !reached.has(path)),
      [],
    );
  });
});
