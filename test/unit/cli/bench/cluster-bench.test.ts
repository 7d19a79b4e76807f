/** Load generation of `quorate bench`, in simulated time with fixed request latencies. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { ClusterBench } from '../../../../src/cli/bench/cluster-bench.ts';
import { type Column, layOut } from '../../../../src/cli/bench/columns.ts';
import { LatencyHistogram } from '../../../../src/cli/bench/latency-histogram.ts';
import { benchKey } from '../../../../src/cli/bench/load.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const signal = new AbortController().signal;

/** A fake cluster that responds after 10 ms and fails the first requests. */
function benchOn({ keys, failures = 0 }: { readonly keys: number; readonly failures?: number }) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const called: string[] = [];
  const shown: string[] = [];
  const call = (key: Buffer) =>
    new Promise<boolean>((resolve, reject) => {
      called.push(key.toString('hex'));
      const fails = called.length <= failures;
      clock.schedule(10, () => (fails ? reject(new QuorateError('READ_TIMEOUT')) : resolve(true)));
    });
  const bench = new ClusterBench(
    {
      clock,
      random: new SeededRandom(1),
      stream: { isTTY: true, write: (text) => shown.push(text) },
      calls: { get: call, put: call, delete: call },
    },
    { keys, valueBytes: 100 },
  );
  return { time, bench, called, shown };
}

describe('the keys of a benchmark', () => {
  it('are each written once', async () => {
    const { time, bench, called } = benchOn({ keys: 1_000 });
    assert.equal((await time.settle(bench.eachKey('put', signal))).calls, 1_000);
    assert.equal(new Set(called).size, 1_000);
  });

  it('count once toward progress despite retries', async () => {
    const { time, bench, called, shown } = benchOn({ keys: 1_000, failures: 370 });
    const { errors } = await time.settle(bench.eachKey('put', signal));
    assert.deepEqual([called.length, errors], [1_370, { READ_TIMEOUT: 370 }]);
    const percents = shown.flatMap((text) => /(\d+)%/.exec(text)?.[1] ?? []).map(Number);
    assert.ok(percents.length > 5 && Math.max(...percents) <= 100, percents.join(' '));
  });

  it('fail the benchmark if one of them fails five times', async () => {
    const { time, bench } = benchOn({ keys: 10, failures: 1_000 });
    await assert.rejects(time.settle(bench.eachKey('put', signal)), { code: 'READ_TIMEOUT' });
  });

  it('are distinct, and their first bytes cover the ring', () => {
    const keys = Array.from({ length: 512 }, (_none, index) => benchKey(index));
    assert.equal(new Set(keys.map((key) => key.toString('hex'))).size, 512);
    assert.equal(new Set(keys.slice(0, 256).map((key) => key[0])).size, 256);
  });
});

describe('a measurement', () => {
  it('keeps the configured concurrency and measures every request', async () => {
    const { time, bench } = benchOn({ keys: 100 });
    const { calls, latencies, elapsedMs } = await time.settle(
      bench.measure('get', 4, 1_000, signal),
    );
    assert.deepEqual([calls, elapsedMs], [400, 1_000]);
    assert.equal(Math.round(LatencyHistogram.sum([latencies]).percentileMs(0.99)), 10);
  });
});

describe('the latencies of a load', () => {
  it('are accurate to 0.1%, also when merged across threads', () => {
    const [one, other] = [new LatencyHistogram(), new LatencyHistogram()];
    for (let ms = 1; ms <= 1_000; ms++) (ms % 2 === 0 ? one : other).add(ms);
    const sum = LatencyHistogram.sum([one.recorded, other.recorded]);
    assert.equal(sum.count, 1_000);
    for (const part of [0.01, 0.5, 0.99, 1]) {
      assert.ok(Math.abs(sum.percentileMs(part) / (part * 1_000) - 1) <= 0.001);
    }
  });

  it('are NaN without samples, and clamped to the histogram range', () => {
    const latencies = new LatencyHistogram();
    assert.ok(Number.isNaN(latencies.percentileMs(0.5)));
    latencies.add(0);
    latencies.add(10 ** 12);
    assert.equal(latencies.count, 2);
  });
});

describe('the columns of a result', () => {
  it('right-align numbers and are omitted when empty', () => {
    const columns: readonly Column<{ readonly rate: number; readonly wrong?: number }>[] = [
      { head: 'operation', cell: () => 'get', isText: true },
      { head: 'calls/s', cell: ({ rate }) => rate },
      { head: 'wrong', cell: ({ wrong }) => wrong },
    ];
    assert.deepEqual(layOut(columns, [{ rate: 12_345_678 }, { rate: Number.NaN }]), {
      head: ['operation', '   calls/s'],
      rows: [
        ['get', '12,345,678'],
        ['get', '         -'],
      ],
    });
  });
});
