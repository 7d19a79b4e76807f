import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { byLength, skipUnlessLong } from '../../support/long-suite.ts';
import { firstSimulatorSeed } from '../../support/seed.ts';
import { runAgedSeed } from './aged.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { runLivenessSeed } from './liveness.ts';

describe('a healthy majority', () => {
  it('serves every operation while the other nodes stay broken', (context) =>
    checkSeeds(drawSeeds(byLength({ ci: 2, release: 4, soak: 200 })), context, 'liveness'));

  it('replays a seed exactly', async () => {
    const [first, second] = [
      await runLivenessSeed({ seed: 1 }),
      await runLivenessSeed({ seed: 1 }),
    ];
    assert.equal(second.hash, first.hash);
  });
});

describe('a cluster with default settings', { skip: skipUnlessLong }, () => {
  it('fails no call in twelve days, which outlast the tombstone age', async () => {
    const profile = { durationMs: 12 * 86_400_000 };
    const { problems } = await runAgedSeed({ seed: firstSimulatorSeed, profile });
    assert.deepEqual(problems, []);
  });
});
