import { it } from 'node:test';
import { byLength } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';

it('no intact node is refused after crashes, full disks, compaction, rebuilds and restores', (context) =>
  checkSeeds(drawSeeds(byLength({ ci: 2, release: 4, soak: 500 })), context, 'restarts'));
