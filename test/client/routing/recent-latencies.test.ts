import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RecentLatencies } from '../../../src/client/routing/recent-latencies.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

describe('the hedging delay', () => {
  it('is undefined before 100 samples', () => {
    const latencies = new RecentLatencies();
    for (let count = 0; count < 99; count++) latencies.add(1);
    assert.equal(latencies.slowMs, undefined);
    latencies.add(1);
    assert.ok(latencies.slowMs !== undefined);
  });

  it('is the p95 latency, to within one bucket', () => {
    const random = new SeededRandom(1);
    for (const scaleMs of [0.2, 5, 300]) {
      const latencies = new RecentLatencies();
      for (let count = 0; count < 10_000; count++) latencies.add(scaleMs * (1 + random.fraction()));
      const slowMs = latencies.slowMs ?? 0;
      assert.ok(slowMs > 1.85 * scaleMs && slowMs < 2.15 * scaleMs, `${slowMs} of ${scaleMs}`);
    }
  });

  it('follows changes in latency', () => {
    const latencies = new RecentLatencies();
    for (let count = 0; count < 100_000; count++) latencies.add(1);
    for (let count = 0; count < 10_000; count++) latencies.add(50);
    assert.ok((latencies.slowMs ?? 0) > 45);
    for (let count = 0; count < 40_000; count++) latencies.add(1);
    assert.ok((latencies.slowMs ?? 99) < 1.2);
  });

  it('handles latencies outside the histogram range', () => {
    const latencies = new RecentLatencies();
    for (let count = 0; count < 100; count++) latencies.add(0);
    assert.ok((latencies.slowMs ?? 1) <= 0.1);
    for (let count = 0; count < 1_000; count++) latencies.add(1e9);
    assert.ok((latencies.slowMs ?? 0) > 10_000);
  });
});
