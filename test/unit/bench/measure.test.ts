/** The benchmark measurement loop: phase order and aggregation of samples. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { median, medianOf } from '../../../bench/framework/median.ts';
import {
  operationsOf,
  type Phase,
  paceOf,
  planRound,
  resultsOf,
} from '../../../bench/get-put/get-put-plan.ts';
import { type Figures, measure } from '../../../bench/get-put/measure.ts';
import type { Intensity } from '../../../bench/load/load-spec.ts';

const operations = operationsOf({
  levels: ['ONE', 'QUORUM'],
  readShare: undefined,
  clusters: ['memory', 'disk'],
  echo: true,
});
const one: Intensity = { kind: 'closed', inFlight: 1 };
const sixteen: Intensity = { kind: 'closed', inFlight: 16 };

function figures(callsPerSecond: number, latencyMs = 1, errors: Record<string, number> = {}) {
  const slow = { p99Ms: latencyMs * 3, p999Ms: latencyMs * 4 };
  return {
    answers: callsPerSecond * 2,
    callsPerSecond,
    p50Ms: latencyMs,
    ...slow,
    errors,
    wrong: 0,
  };
}

/** Runs the measurement loop with scripted load results. */
function measured(
  phases: readonly Phase[],
  rounds: number,
  load: (phase: Phase, call: number, perSecondAsked: number | undefined) => Figures,
) {
  let call = 0;
  return measure(phases, {
    ...{ rounds, signal: new AbortController().signal, say: () => {}, describe: () => '' },
    pidsOf: () => [],
    load: async (phase, roundSamples) => {
      const pace = paceOf(phase, roundSamples);
      const perSecondAsked = pace.kind === 'open' ? pace.perSecond : undefined;
      return { ...load(phase, call++, perSecondAsked), perSecondAsked };
    },
  });
}

describe('a benchmark', () => {
  it('measures every operation in each round, in memory and then on disk', async () => {
    const order: string[] = [];
    await measured(planRound([one, sixteen], operations), 2, ({ operation }) => {
      order.push(operation.name);
      return figures(1);
    });
    const round = [
      ...['echo', 'get ONE', 'get ONE, on disk', 'get QUORUM', 'get QUORUM, on disk'],
      ...['put ONE', 'put ONE, on disk', 'put QUORUM', 'put QUORUM, on disk'],
    ];
    assert.deepEqual(order, [...round, ...round, ...round, ...round]);
  });

  it('mixes gets and puts in the configured proportion', () => {
    const options = { levels: ['ALL'], readShare: 0.8, clusters: ['memory'] } as const;
    const namesOf = (echo: boolean) => operationsOf({ ...options, echo }).map(({ name }) => name);
    assert.deepEqual(namesOf(true), ['echo', '80% get ALL']);
    assert.deepEqual(namesOf(false), ['80% get ALL']);
  });

  it('reports medians over rounds, and their quotients', async () => {
    // A machine that is half as fast in the second round and twice as fast in the third.
    const speeds = [1, 0.5, 2];
    const rows = await measured(planRound([sixteen], operations), 3, ({ operation }, call) => {
      const speed = speeds[Math.floor(call / operations.length)] ?? 0;
      const isEcho = operation.kind === 'echo';
      return figures((isEcho ? 1_000 : 600) * speed, (isEcho ? 1 : 2) / speed);
    });
    const [echo, get] = resultsOf(rows);
    assert.deepEqual([echo?.ratioToEcho, echo?.callsPerSecond, echo?.inFlight], [1, 1_000, 16]);
    assert.deepEqual([get?.ratioToEcho, get?.callsPerSecond], [0.6, 600]);
    assert.deepEqual([get?.p50Ms, get?.p99Ms, get?.p99RatioToEcho], [2, 6, 2]);
  });

  it('derives percentage rates from peak closed-loop throughput in the same round', async () => {
    const [, get] = operations;
    assert.ok(get !== undefined);
    const phases = planRound([one, sixteen, { kind: 'share', ofPeak: 1.5 }], [get]);
    const rates = [100, 400, 380, 50, 200, 190];
    const offered: (number | undefined)[] = [];
    const rows = await measured(phases, 2, (_phase, call, perSecondAsked) => {
      offered.push(perSecondAsked);
      return figures(rates[call] ?? 0);
    });
    assert.deepEqual(offered, [undefined, undefined, 600, undefined, undefined, 300]);
    assert.deepEqual(
      resultsOf(rows).map(({ perSecondAsked, ratioToClosed }) => [perSecondAsked, ratioToClosed]),
      [
        [undefined, undefined],
        [undefined, undefined],
        [450, 0.95],
      ],
    );
  });

  it('compares disk with memory, and with the echo server only if it ran', async () => {
    const rows = await measured(planRound([sixteen], operations.slice(1)), 1, ({ operation }) =>
      figures(operation.name.endsWith('on disk') ? 300 : 400),
    );
    const results = resultsOf(rows);
    assert.equal(results.find((row) => row.operation === 'put ONE')?.ratioToMemory, undefined);
    assert.equal(results.at(-1)?.ratioToMemory, 0.75);
    assert.ok(results.every(({ ratioToEcho }) => ratioToEcho === undefined));
  });

  it('totals failures by code over all rounds, and excludes them from throughput', async () => {
    const rows = await measured(planRound([sixteen], operations), 2, () =>
      figures(100, 1, { OVERLOADED: 3, READ_TIMEOUT: 4 }),
    );
    const [echo] = resultsOf(rows);
    assert.deepEqual([echo?.callsPerSecond, echo?.errors], [100, 14]);
    assert.deepEqual(echo?.errorsByCode, { OVERLOADED: 6, READ_TIMEOUT: 8 });
  });

  it('summarizes partial results after an interruption', async () => {
    const interrupt = new AbortController();
    let calls = 0;
    const rows = await measure(planRound([sixteen], operations), {
      ...{ rounds: 3, signal: interrupt.signal, say: () => {}, describe: () => '' },
      pidsOf: () => [],
      load: async () => {
        if (++calls === 3) interrupt.abort();
        return figures(10);
      },
    });
    assert.deepEqual([calls, resultsOf(rows).length], [3, 2]);
  });

  it('computes medians of even-length lists and ignores missing values', () => {
    assert.equal(median([4, 1, 3, 2]), 2.5);
    assert.equal(medianOf([undefined, Number.NaN, 3]), 3);
    assert.equal(medianOf([undefined]), undefined);
  });
});
