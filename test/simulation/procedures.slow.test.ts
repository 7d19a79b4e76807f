import { describe, it } from 'node:test';
import { isLong } from '../support/long-suite.ts';
import { checkSeeds, seedsFrom } from './check-seeds.ts';

const seeds = seedsFrom(2, isLong ? 300 : 4);

describe('a cluster whose operator grows, shrinks, rebuilds and restores it', () => {
  it('upholds every guarantee under random faults', (context) =>
    checkSeeds(seeds, context, 'procedures'));
});
