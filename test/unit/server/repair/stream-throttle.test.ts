import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { peakRequestRate } from '../../../../src/server/protocol/activity.ts';
import { StreamThrottle } from '../../../../src/server/repair/stream-throttle.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

async function paceAt(rate: number, stepMs = 10) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const throttle = new StreamThrottle({ clock, requestRate: () => rate });
  const startMs = clock.monotonicMs();
  const paused = throttle.pauseAfter(startMs - stepMs).then(() => clock.monotonicMs() - startMs);
  return { records: throttle.batchRecords, pauseMs: await time.settle(paused) };
}

describe('StreamThrottle', () => {
  it('moves large batches without pausing on an idle cluster', async () => {
    assert.deepEqual(await paceAt(0), { records: 2_048, pauseMs: 0 });
  });

  it('yields more as traffic grows, but never stops the stream', async () => {
    assert.deepEqual(await paceAt(250), { records: 455, pauseMs: 10 });
    assert.deepEqual(await paceAt(1_000_000), { records: 256, pauseMs: 20 });
    assert.equal((await paceAt(1_000_000, 10_000)).pauseMs, 100);
  });

  it('is driven by the busiest second that a node reported', () => {
    const quiet = { second: 2, failed: 0, reads: [90, 1], writes: [] };
    const busy = { second: 1, failed: 0, reads: [3, 10, 4, 20], writes: [7, 5] };
    assert.deepEqual([[], [busy, quiet]].map(peakRequestRate), [0, 35]);
  });
});
