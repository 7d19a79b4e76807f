import { describe, it } from 'node:test';
import { isLong } from '../support/long-suite.ts';
import { checkSeeds, seedsFrom } from './check-seeds.ts';

describe('a cluster whose machines start late or without their data', () => {
  it('never counts an empty directory, and recovers', (context) =>
    checkSeeds(seedsFrom(4, isLong ? 300 : 5), context, 'startup'));
});
