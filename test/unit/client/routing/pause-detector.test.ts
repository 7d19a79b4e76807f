import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PauseDetector } from '../../../../src/client/routing/pause-detector.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

it('reports only a few suspensions a second while the wall clock keeps jumping', async () => {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  let pauses = 0;
  const detector = new PauseDetector(clock, () => pauses++);
  detector.start();
  for (const expected of [3, 6]) {
    for (let jump = 0; jump < 100; jump++) {
      clock.skewMs += 5_000;
      detector.check();
    }
    assert.equal(pauses, expected);
    await time.advance(1_100);
  }
  detector.stop();
});
