import { describe, it } from 'node:test';
import { isSoak } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';

describe('a cluster whose machines start late or without their data', () => {
  it('never counts an empty directory, and recovers', (context) =>
    checkSeeds(drawSeeds(isSoak ? 300 : 5), context, 'startup'));
});
