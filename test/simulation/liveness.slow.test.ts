import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isSoak } from '../support/long-suite.ts';
import { firstSimulatorSeed } from '../support/seed.ts';
import { runAgedSeed } from './aged.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { runLivenessSeed } from './liveness.ts';

describe('a healthy majority', () => {
  it('serves every operation while the other nodes stay broken', (context) =>
    checkSeeds(drawSeeds(isSoak ? 200 : 6), context, 'liveness'));

  for (const [behavior, seed, keptFaults, permanentFault] of [
    ['lists keys whose proposals a ring change has just copied', 1413, [0, 1, 2, 4, 5, 6], 'dead'],
    [
      'lists keys although one coordinator has congested peer links',
      1703,
      [],
      'behind a congested link',
    ],
    [
      'lists keys through a node whose disk is too full to bootstrap',
      755,
      [0, 1, 2, 3, 4, 5, 6, 7],
      'out of disk space',
    ],
    [
      'reports its status while a broken node exits on an I/O error',
      1275,
      [0, 2, 3],
      'cut off from one peer',
    ],
    [
      'serves reads although one coordinator has congested peer links',
      1961,
      [],
      'behind a congested link',
    ],
    [
      'serves reads from full disks although the third replica is congested',
      1653,
      [0],
      'behind a congested link',
    ],
  ] as const) {
    it(behavior, async () => {
      assert.deepEqual((await runLivenessSeed({ seed, keptFaults, permanentFault })).problems, []);
    });
  }

  it('replays a seed exactly', async () => {
    const [first, second] = [
      await runLivenessSeed({ seed: 1 }),
      await runLivenessSeed({ seed: 1 }),
    ];
    assert.equal(second.hash, first.hash);
  });
});

describe('a cluster with default settings', () => {
  it('fails no call in twelve days, which outlast the tombstone age', async () => {
    const profile = { durationMs: 12 * 86_400_000 };
    const { problems } = await runAgedSeed({ seed: firstSimulatorSeed, profile });
    assert.deepEqual(problems, []);
  });
});
