import { it } from 'node:test';
import { isSoak } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';

it('no intact node is refused after crashes, full disks, compaction, rebuilds and restores', (context) =>
  checkSeeds(drawSeeds(isSoak ? 500 : 4), context, 'restarts'));
