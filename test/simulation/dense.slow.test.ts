import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isSoak } from '../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { runDenseSeed } from './dense.ts';

describe('one key with every kind of write', () => {
  it('upholds every guarantee under faults that messages trigger', (context) =>
    checkSeeds(drawSeeds(isSoak ? 500 : 12), context, 'dense'));

  it('is deterministic, and can be replayed without its faults', async () => {
    const [one, again] = [await runDenseSeed({ seed: 1 }), await runDenseSeed({ seed: 1 })];
    const calm = await runDenseSeed({ seed: 1, keptFaults: [] });
    assert.equal(again.hash, one.hash);
    assert.notEqual(calm.hash, one.hash);
    assert.deepEqual(calm.problems, []);
  });
});
