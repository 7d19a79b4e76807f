import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rarePaths, takeReachedPaths } from '../../src/base/rare-paths.ts';
import { checkSeeds } from './check-seeds.ts';

describe('the simulator', () => {
  it('reaches every rare path with default profiles', async (context) => {
    await checkSeeds([38, 10_009, 10_033], context, 'safety');
    await checkSeeds([33], context, 'liveness');
    // Seed 47 also resumes a change through a node that has not learned of the pause.
    await checkSeeds([1, 16, 45, 47, 67], context, 'procedures');
    const reached = takeReachedPaths();
    assert.deepEqual(
      rarePaths.filter((path) => !reached.has(path)),
      [],
    );
  });
});
