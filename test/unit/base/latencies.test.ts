import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { cumulative, Latencies, percentileMs, sum } from '../../../src/base/latencies.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

/** From 10 µs to 10 s, as many short ones as long ones. */
function sampleMs(random: SeededRandom): number {
  return 10 ** (random.fraction() * 6 - 2);
}

describe('latencies', () => {
  it('report the latency of a single call within 12.5%', () => {
    const random = new SeededRandom(3);
    for (let call = 0; call < 1_000; call++) {
      const ms = sampleMs(random);
      const latencies = new Latencies();
      latencies.add(ms);
      const found = percentileMs(latencies.counts, 0.99) ?? 0;
      assert.ok(Math.abs(found - ms) <= Math.max(ms / 8, 0.001), `${found}, not ${ms}`);
    }
  });

  it('give the percentiles of many calls within 6 %', () => {
    const random = new SeededRandom(1);
    const all = Array.from({ length: 20_000 }, () => sampleMs(random));
    const latencies = new Latencies();
    for (const ms of all) latencies.add(ms);
    const sorted = all.sort((left, right) => left - right);
    for (const part of [0.01, 0.1, 0.5, 0.9, 0.99, 0.999, 1]) {
      const exact = sorted[Math.ceil(part * sorted.length) - 1] ?? 0;
      const found = percentileMs(latencies.counts, part) ?? 0;
      assert.ok(Math.abs(found / exact - 1) < 0.06, `p${part * 100}: ${found}, not ${exact}`);
    }
  });

  it('count each call in exactly the cumulative buckets that cover it', () => {
    const random = new SeededRandom(2);
    const all = [0, 0.2499, 0.25, 0.9999, 1, 32_767, 32_768, 65_536, 1e9];
    for (let more = 0; more < 1_000; more++) all.push(sampleMs(random));
    const latencies = new Latencies();
    for (const ms of all) latencies.add(ms);
    const bounds = cumulative(latencies.counts);
    assert.deepEqual(
      bounds.map(({ withinMs }) => withinMs),
      Array.from({ length: 18 }, (_, index) => 0.25 * 2 ** index),
    );
    for (const { withinMs, count } of bounds) {
      assert.equal(count, all.filter((ms) => ms < withinMs).length, `within ${withinMs} ms`);
    }
    assert.equal(sum(latencies.counts), all.length);
  });

  it('have no percentile before the first call', () => {
    assert.equal(percentileMs(new Latencies().counts, 0.99), undefined);
  });
});
