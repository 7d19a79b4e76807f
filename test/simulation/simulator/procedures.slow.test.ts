import { describe, it } from 'node:test';
import { isSoak } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';

const seeds = drawSeeds(isSoak ? 300 : 2);

describe('a cluster whose operator grows, shrinks, rebuilds and restores it', () => {
  it('upholds every guarantee under random faults', (context) =>
    checkSeeds(seeds, context, 'procedures'));
});
