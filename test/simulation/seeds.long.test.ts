import { describe, it } from 'node:test';
import { isLong } from '../support/long-suite.ts';
import { checkSeeds, seedsFrom } from './check-seeds.ts';

/** Continues the seed range of seeds.slow.test.ts. */
const seeds = seedsFrom(10_020, isLong ? 980 : 20);

describe('a cluster of real engines in virtual time, with more seeds', () => {
  it('upholds every guarantee under random faults', (context) => checkSeeds(seeds, context));
});
