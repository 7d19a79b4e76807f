/** The benchmark measurement loop: phase order and aggregation of samples. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Figures, measure, ratioTo, summarize } from '../../../bench/support/measure.ts';
import { median, medianOf } from '../../../bench/support/median.ts';

function figures(callsPerSecond: number, p99Ms = 1, errors: Record<string, number> = {}): Figures {
  return { answers: callsPerSecond * 2, callsPerSecond, p99Ms, errors, wrong: 0 };
}

/** Measures the phases `a` and `b` in three rounds, with scripted load results. */
function measured(
  load: (phase: string, call: number) => Figures,
  options: { readonly signal?: AbortSignal; readonly reversesEvenRounds?: boolean } = {},
) {
  let call = 0;
  return measure(['a', 'b'], {
    rounds: 3,
    signal: new AbortController().signal,
    say: () => undefined,
    describe: String,
    pidsOf: () => [],
    load: async (phase) => load(phase, call++),
    ...options,
  });
}

describe('a benchmark', () => {
  it('measures every phase in each round, and reverses every second round on request', async () => {
    const orderOf = async (reversesEvenRounds: boolean) => {
      const order: string[] = [];
      await measured((phase) => figures(order.push(phase)), { reversesEvenRounds });
      return order.join('');
    };
    assert.deepEqual([await orderOf(false), await orderOf(true)], ['ababab', 'abbaab']);
  });

  it('reports medians over rounds, and their quotients', async () => {
    // A machine that is half as fast in the second round and twice as fast in the third.
    const speeds = [1, 0.5, 2];
    const [a, b] = await measured((phase, call) => {
      const speed = speeds[Math.floor(call / 2)] ?? 0;
      return figures((phase === 'a' ? 1_000 : 600) * speed, 6 / speed);
    });
    assert.ok(b !== undefined);
    const { callsPerSecond, p99Ms } = summarize(b);
    assert.deepEqual([callsPerSecond, p99Ms, ratioTo(b, a)], [600, 6, 0.6]);
  });

  it('totals failures by code over all rounds', async () => {
    const rows = await measured(() => figures(100, 1, { OVERLOADED: 3, READ_TIMEOUT: 4 }));
    const [a] = rows.map(summarize);
    assert.deepEqual([a?.callsPerSecond, a?.errors], [100, 21]);
    assert.deepEqual(a?.errorsByCode, { OVERLOADED: 9, READ_TIMEOUT: 12 });
  });

  it('keeps the completed samples after an interruption', async () => {
    const interrupt = new AbortController();
    const load = (_phase: string, call: number) => {
      if (call === 3) interrupt.abort();
      return figures(10);
    };
    const rows = await measured(load, { signal: interrupt.signal });
    assert.deepEqual(
      rows.map(({ samples }) => samples.length),
      [2, 1],
    );
  });

  it('computes medians of even-length lists and ignores missing values', () => {
    assert.equal(median([4, 1, 3, 2]), 2.5);
    assert.equal(medianOf([undefined, Number.NaN, 3]), 3);
    assert.equal(medianOf([undefined]), undefined);
  });
});
