import { describe, it } from 'node:test';
import { checkSeeds, seedsFrom } from './check-seeds.ts';

const seeds = seedsFrom(2, process.env['QUORATE_TEST_LONG'] === '1' ? 300 : 4);

describe('a cluster whose operator grows, shrinks, rebuilds and restores it', () => {
  it('upholds every guarantee under random faults', (context) =>
    checkSeeds(seeds, context, 'procedures'));
});
