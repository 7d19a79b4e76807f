/** Load generation and measurement, in simulated time against clients with scripted latency. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { killThroughput, medianKill } from '../../../bench/get-put/kill-figures.ts';
import { chooseKeys } from '../../../bench/load/key-choice.ts';
import type { LimitedClient } from '../../../bench/load/load-clients.ts';
import type { LoadSpec, Pace } from '../../../bench/load/load-spec.ts';
import { splitLoad, sumOf } from '../../../bench/load/load-threads.ts';
import { ThreadLoad } from '../../../bench/load/thread-load.ts';
import { parseUsage } from '../../../bench/servers/node-usage.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { LatencyHistogram } from '../../../src/cli/bench/latency-histogram.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

/** A client that completes or fails each call after a configured delay. */
class SlowClient implements LimitedClient {
  readonly #host: SimulatedHost;
  readonly #latencyMs: () => number;
  readonly #error: QuorateError | undefined;
  readonly #failures: number;
  inFlight = 0;
  inFlightPeak = 0;
  readonly keys: string[] = [];
  readonly inFlightMax = 16_384;

  /** @param failures how many of the first calls fail with `error`; all by default. */
  constructor(
    host: SimulatedHost,
    latencyMs: () => number,
    error?: QuorateError,
    failures = Number.POSITIVE_INFINITY,
  ) {
    this.#host = host;
    this.#latencyMs = latencyMs;
    this.#error = error;
    this.#failures = failures;
  }

  call(key: Buffer): Promise<boolean> {
    this.keys.push(key.toString('hex'));
    this.inFlightPeak = Math.max(this.inFlightPeak, ++this.inFlight);
    const error = this.keys.length <= this.#failures ? this.#error : undefined;
    return new Promise((resolve, reject) => {
      this.#host.schedule(this.#latencyMs(), () => {
        this.inFlight--;
        if (error === undefined) resolve(true);
        else reject(error);
      });
    });
  }
}

function loadOf(pace: Pace): LoadSpec {
  const target = { kind: 'echo', address: '', valueBytes: 0 } as const;
  return { target, pace, connections: 1, firstKey: 0, keys: 100, distribution: 'uniform' };
}

/** Runs a load in virtual time. */
function simulate(
  pace: Pace,
  latencyMs: (host: SimulatedHost) => number,
  error?: QuorateError,
  failures?: number,
) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const client = new SlowClient(clock, () => latencyMs(clock), error, failures);
  const components = { clock, random: new SeededRandom(1) };
  const run = new ThreadLoad(components, loadOf(pace), [client], new AbortController().signal);
  return { client, outcome: time.settle(run.run()) };
}

describe('a closed loop', () => {
  it('keeps the configured concurrency and measures latency from the send time', async () => {
    const pace = { kind: 'closed', inFlight: 4, durationMs: 1_000 } as const;
    const { client, outcome } = simulate(pace, () => 10);
    const { calls, latencies, elapsedMs, successesPer100Ms } = await outcome;
    assert.deepEqual([client.inFlightPeak, calls, elapsedMs], [4, 400, 1_000]);
    assert.equal(Math.round(LatencyHistogram.sum([latencies]).percentileMs(0.99)), 10);
    assert.equal(
      successesPer100Ms.reduce((sum, count) => sum + count, 0),
      400,
    );
  });

  it('aborts after too many failures, not counting overload rejections', async () => {
    const pace = { kind: 'closed', inFlight: 4, durationMs: 5_000 } as const;
    const failing = simulate(pace, () => 1, new QuorateError('INTERNAL'));
    await assert.rejects(failing.outcome, { code: 'INTERNAL' });
    const refused = await simulate(pace, () => 1, new QuorateError('OVERLOADED')).outcome;
    assert.deepEqual([refused.calls, refused.errors], [20_000, { OVERLOADED: 20_000 }]);
    assert.equal(LatencyHistogram.sum([refused.refusals]).percentileMs(0.99), 1);
  });
});

describe('an open loop', () => {
  it('keeps its rate regardless of responses', async () => {
    const pace = { kind: 'open', perSecond: 500, durationMs: 2_000 } as const;
    const { client, outcome } = simulate(pace, () => 400);
    assert.deepEqual([(await outcome).calls, client.inFlightPeak >= 200], [1_000, true]);
  });

  it('includes the delay from a stall in latencies', async () => {
    // The client stalls for the first second, so half of the calls wait for up to a second.
    const pace = { kind: 'open', perSecond: 1_000, durationMs: 2_000 } as const;
    const { outcome } = simulate(pace, (host) => Math.max(1, 2_000 - host.monotonicMs()));
    const latencies = LatencyHistogram.sum([(await outcome).latencies]);
    assert.ok(latencies.percentileMs(0.75) > 480);
    assert.ok(latencies.percentileMs(0.25) < 3);
  });

  it('counts unsent calls and their wait so far', async () => {
    const pace = { kind: 'open', perSecond: 40_000, durationMs: 1_000 } as const;
    const { calls, unsent, latencies } = await simulate(pace, () => 900).outcome;
    assert.ok(unsent > 0);
    assert.equal(calls + unsent, 40_000);
    assert.equal(LatencyHistogram.sum([latencies]).count, 40_000);
  });
});

describe('an open loop over capacity', () => {
  const pace = { kind: 'open', perSecond: 40_000, durationMs: 1_000 } as const;

  it('respects the concurrency limit of a client without aborting', async () => {
    const { client, outcome } = simulate(pace, () => 900);
    await outcome;
    assert.equal(client.inFlightPeak, client.inFlightMax);
  });

  it('records overload errors but aborts on persistent other errors', async () => {
    for (const code of ['OVERLOADED', 'READ_TIMEOUT', 'WRITE_TIMEOUT'] as const) {
      const { errors } = await simulate(pace, () => 1, new QuorateError(code)).outcome;
      assert.deepEqual(errors, { [code]: 40_000 });
    }
    const { outcome } = simulate(pace, () => 1, new QuorateError('INTERNAL'));
    await assert.rejects(outcome, { code: 'INTERNAL' });
  });

  it('measures rejection latency from the send time', async () => {
    const error = new QuorateError('OVERLOADED');
    const { refusals, unsent } = await simulate(pace, () => 700, error).outcome;
    assert.ok(unsent > 0, 'the loop fell behind its schedule');
    assert.equal(Math.round(LatencyHistogram.sum([refusals]).percentileMs(0.99)), 700);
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

describe('a load in several threads', () => {
  it('divides its connections, rate and keys without loss', () => {
    const open = loadOf({ kind: 'open', perSecond: 900, durationMs: 1 });
    const shares = splitLoad({ ...open, connections: 3 }, 2);
    assert.deepEqual(
      shares.map(({ connections, pace }) => [connections, pace.kind === 'open' && pace.perSecond]),
      [
        [1, 300],
        [2, 600],
      ],
    );
    const once = splitLoad({ ...loadOf({ kind: 'once', inFlight: 1 }), connections: 3 }, 3);
    assert.deepEqual(
      once.map(({ firstKey, keys }) => [firstKey, keys]),
      [
        [0, 33],
        [33, 33],
        [66, 34],
      ],
    );
    assert.equal(splitLoad(open, 4).length, 1);
  });

  it('merges the results of its threads', async () => {
    const pace = { kind: 'closed', inFlight: 1, durationMs: 1_000 } as const;
    const fast = await simulate(pace, () => 10).outcome;
    const failing = await simulate(pace, () => 20, new QuorateError('READ_TIMEOUT')).outcome;
    const sum = sumOf([fast, failing, failing]);
    assert.deepEqual([sum.calls, sum.errors], [200, { READ_TIMEOUT: 100 }]);
    assert.deepEqual(sum.successesPer100Ms, fast.successesPer100Ms);
    assert.equal(LatencyHistogram.sum([sum.latencies]).count, 100);
  });
});

describe('node kill statistics', () => {
  it('report prior throughput, lowest throughput and time to 90% recovery', () => {
    const before = new Array<number>(30).fill(100);
    const after = [...new Array<number>(8).fill(10), ...new Array<number>(22).fill(95)];
    const figures = killThroughput([...before, ...after], 6_000);
    assert.deepEqual(figures, {
      perSecondBefore: 1_000,
      perSecondLowest: 100,
      recoveredAfterMs: 800,
    });
    const after30 = (rate: number) =>
      killThroughput([...before, ...new Array<number>(30).fill(rate)], 6_000).recoveredAfterMs;
    assert.deepEqual([after30(80), after30(95)], [undefined, 0]);
  });

  it('take the median over rounds, even if one round never recovered', () => {
    const kill = { perSecondBefore: 9, perSecondLowest: 1, p99MsBefore: 1, p99MsAfter: 2 };
    const of = (...all: (number | undefined)[]) =>
      medianKill(all.map((recoveredAfterMs) => ({ ...kill, recoveredAfterMs })))?.recoveredAfterMs;
    assert.deepEqual([of(100, undefined, 300), of(100, undefined, undefined)], [300, undefined]);
    assert.equal(medianKill([]), undefined);
  });
});

describe('node resource usage', () => {
  it('is parsed from /proc for any process name', () => {
    const stat = `12 (a) b) S ${new Array(10).fill('1').join(' ')} 70 30 5 5`;
    const usage = parseUsage(stat, 'VmPeak:\t 9 kB\nVmHWM:\t   2048 kB\nRssAnon:\t 1024 kB\n');
    assert.deepEqual(usage, { cpuMs: 1_000, bytesMax: 2 * 2 ** 20, privateBytes: 2 ** 20 });
  });
});
