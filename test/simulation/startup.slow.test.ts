import { describe, it } from 'node:test';
import { checkSeeds, seedsFrom } from './check-seeds.ts';

describe('a cluster whose machines start late or without their data', () => {
  it('never counts an empty directory, and recovers', (context) =>
    checkSeeds(seedsFrom(5, 10), context, 'startup'));
});
