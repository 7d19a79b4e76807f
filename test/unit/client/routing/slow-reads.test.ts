import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SlowReads } from '../../../../src/client/routing/slow-reads.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

function start() {
  const time = new SimulatedTime();
  const reads = new SlowReads(new SimulatedHost(time));
  const note = (count: number, latencyMs: () => number): void => {
    for (let read = 0; read < count; read++) reads.noteLatency(latencyMs());
  };
  /** When a read without a response is hedged; infinite if it never is. */
  const delayMs = async (): Promise<number> => {
    const startMs = time.nowMs;
    let atMs = Number.POSITIVE_INFINITY;
    const onSlow = (): void => {
      atMs = time.nowMs;
    };
    reads.watch({ isOver: false, onSlow, onDeadline: assert.fail, onNode: () => {} }, startMs);
    await time.advance(1_000);
    return atMs - startMs;
  };
  return { note, delayMs };
}

describe('the hedging delay', () => {
  it('is infinite before 100 samples', async () => {
    const { note, delayMs } = start();
    note(99, () => 1);
    assert.equal(await delayMs(), Number.POSITIVE_INFINITY);
    note(1, () => 1);
    assert.equal(await delayMs(), 4);
  });

  it('is the p95 latency, to within one bucket', async () => {
    const random = new SeededRandom(1);
    for (const scaleMs of [20, 300]) {
      const { note, delayMs } = start();
      note(10_000, () => scaleMs * (1 + random.fraction()));
      const slowMs = await delayMs();
      assert.ok(slowMs > 1.85 * scaleMs && slowMs < 2.15 * scaleMs, `${slowMs} of ${scaleMs}`);
    }
  });

  it('follows changes in latency', async () => {
    const { note, delayMs } = start();
    note(300_000, () => 1);
    note(10_000, () => 50);
    assert.ok((await delayMs()) > 45);
    note(40_000, () => 1);
    assert.equal(await delayMs(), 4);
  });
});
