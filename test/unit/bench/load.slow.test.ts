/** Load generation and measurement, in simulated time against clients with scripted latency. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { chooseKeys } from '../../../bench/support/key-choice.ts';
import { parseUsage } from '../../../bench/support/servers/node-usage.ts';
import { runOpenLoop } from '../../../bench/transfer/open-loop.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { LatencyHistogram } from '../../../src/cli/bench/latency-histogram.ts';
import { Load, type LoadClient } from '../../../src/cli/bench/load.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

/** A client that completes or fails each call after a configured delay. */
class SlowClient implements LoadClient {
  readonly #host: SimulatedHost;
  readonly #latencyMs: () => number;
  readonly #error: QuorateError | undefined;
  #inFlight = 0;
  inFlightPeak = 0;

  constructor(host: SimulatedHost, latencyMs: () => number, error?: QuorateError) {
    this.#host = host;
    this.#latencyMs = latencyMs;
    this.#error = error;
  }

  call(): Promise<boolean> {
    this.inFlightPeak = Math.max(this.inFlightPeak, ++this.#inFlight);
    return new Promise((resolve, reject) => {
      this.#host.schedule(this.#latencyMs(), () => {
        this.#inFlight--;
        if (this.#error === undefined) resolve(true);
        else reject(this.#error);
      });
    });
  }
}

type Pace = { readonly durationMs: number } & (
  | { readonly inFlight: number }
  | { readonly perSecond: number }
);

const inFlightMax = 16_384;

/** Runs a closed or an open loop in virtual time. */
function simulate(pace: Pace, latencyMs: (host: SimulatedHost) => number, error?: QuorateError) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const client = new SlowClient(clock, () => latencyMs(clock), error);
  const { signal } = new AbortController();
  const nextKey = () => 0;
  const run = async () => {
    if ('perSecond' in pace) {
      return runOpenLoop({ clock, signal }, client, { ...pace, inFlightMax, nextKey });
    }
    const load = new Load(clock, { signal });
    await load.callFor([client], pace.inFlight, pace.durationMs, nextKey);
    return load.outcome();
  };
  return { client, outcome: time.settle(run()) };
}

describe('a closed loop', () => {
  it('keeps the configured concurrency and measures latency from the send time', async () => {
    const pace = { inFlight: 4, durationMs: 1_000 };
    const { client, outcome } = simulate(pace, () => 10);
    const { calls, latencies, elapsedMs } = await outcome;
    assert.deepEqual([client.inFlightPeak, calls, elapsedMs], [4, 400, 1_000]);
    assert.equal(Math.round(LatencyHistogram.sum([latencies]).percentileMs(0.99)), 10);
  });

  it('aborts after too many failures, not counting overload rejections', async () => {
    const pace = { inFlight: 4, durationMs: 5_000 };
    const failing = simulate(pace, () => 1, new QuorateError('INTERNAL'));
    await assert.rejects(failing.outcome, { code: 'INTERNAL' });
    const refused = await simulate(pace, () => 1, new QuorateError('OVERLOADED')).outcome;
    assert.deepEqual([refused.calls, refused.errors], [20_000, { OVERLOADED: 20_000 }]);
  });
});

describe('an open loop', () => {
  it('keeps its rate regardless of responses', async () => {
    const pace = { perSecond: 500, durationMs: 2_000 };
    const { client, outcome } = simulate(pace, () => 400);
    assert.deepEqual([(await outcome).calls, client.inFlightPeak >= 200], [1_000, true]);
  });

  it('includes the delay from a stall in latencies', async () => {
    // The client stalls for the first second, so half of the calls wait for up to a second.
    const pace = { perSecond: 1_000, durationMs: 2_000 };
    const { outcome } = simulate(pace, (host) => Math.max(1, 2_000 - host.monotonicMs()));
    const latencies = LatencyHistogram.sum([(await outcome).latencies]);
    assert.ok(latencies.percentileMs(0.75) > 480);
    assert.ok(latencies.percentileMs(0.25) < 3);
  });

  it('includes the waits of unsent calls in latencies', async () => {
    const pace = { perSecond: 40_000, durationMs: 1_000 };
    const { calls, latencies } = await simulate(pace, () => 900).outcome;
    assert.ok(calls < 40_000);
    assert.equal(LatencyHistogram.sum([latencies]).count, 40_000);
  });
});

describe('an open loop over capacity', () => {
  const pace = { perSecond: 40_000, durationMs: 1_000 };

  it('respects the concurrency limit without aborting', async () => {
    const { client, outcome } = simulate(pace, () => 900);
    await outcome;
    assert.equal(client.inFlightPeak, inFlightMax);
  });

  it('records overload errors but aborts on persistent other errors', async () => {
    for (const code of ['OVERLOADED', 'READ_TIMEOUT', 'WRITE_TIMEOUT'] as const) {
      const { errors } = await simulate(pace, () => 1, new QuorateError(code)).outcome;
      assert.deepEqual(errors, { [code]: 40_000 });
    }
    const { outcome } = simulate(pace, () => 1, new QuorateError('INTERNAL'));
    await assert.rejects(outcome, { code: 'INTERNAL' });
  });
});

describe('the keys of a load', () => {
  const countsOf = (distribution: 'uniform' | 'zipf', keys: number) => {
    const choose = chooseKeys(new SeededRandom(7), distribution, keys);
    const counts = new Array<number>(keys).fill(0);
    for (let call = 0; call < 100_000; call++) {
      const key = choose();
      counts[key] = (counts[key] ?? 0) + 1;
    }
    assert.equal(counts.length, keys);
    return counts;
  };

  it('are equally frequent under the uniform distribution', () => {
    const counts = countsOf('uniform', 100);
    assert.ok(counts.every((count) => count > 800 && count < 1_200));
  });

  it('have rank-dependent frequencies under the Zipf distribution', () => {
    const counts = countsOf('zipf', 1_000);
    let zeta = 0;
    for (let rank = 1; rank <= 1_000; rank++) zeta += rank ** -0.99;
    for (const rank of [1, 2]) {
      const expected = (100_000 * rank ** -0.99) / zeta;
      assert.ok(Math.abs((counts[rank - 1] ?? 0) / expected - 1) < 0.05);
    }
    // The remaining ranks are approximated, so check them in aggregate.
    const head = counts.slice(0, 100).reduce((sum, count) => sum + count, 0);
    let headZeta = 0;
    for (let rank = 1; rank <= 100; rank++) headZeta += rank ** -0.99;
    assert.ok(Math.abs(head / ((100_000 * headZeta) / zeta) - 1) < 0.05);
    for (const few of [1, 2, 3]) assert.ok(countsOf('zipf', few).every((count) => count > 0));
  });
});

describe('node resource usage', () => {
  it('is parsed from /proc for any process name', () => {
    const stat = `12 (a) b) S ${new Array(10).fill('1').join(' ')} 70 30 5 5`;
    const usage = parseUsage(stat, 'VmPeak:\t 9 kB\nVmHWM:\t   2048 kB\nRssAnon:\t 1024 kB\n');
    assert.deepEqual(usage, { cpuMs: 1_000, bytesMax: 2 * 2 ** 20, privateBytes: 2 ** 20 });
  });
});
