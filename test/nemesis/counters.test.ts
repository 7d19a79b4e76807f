import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Call } from '../simulation/checkers/history.ts';
import { CounterSeries, miscountedIncrementsIn } from './counters.ts';

const common = { client: 'c', key: 'k', level: 'QUORUM', version: '' } as const;

/** The problems of increments by 1, 4, 16... with these outcomes, given a later read of `sum`. */
function problemsOf(outcomes: readonly Call['outcome'][], sum: number): string {
  const increments = outcomes.map((outcome, index): Call => {
    const step = 4 ** index;
    const text = outcome === 'ok' ? String(sum | step) : undefined;
    return { ...common, kind: 'add', step, outcome, text, startMs: 0, endMs: 1 };
  });
  const read: Call = {
    ...common,
    kind: 'get',
    outcome: 'ok',
    text: `${sum}`,
    startMs: 2,
    endMs: 3,
  };
  return miscountedIncrementsIn([read, ...increments]).join('\n');
}

describe('the check of identifiable increments', () => {
  it('accepts either result of an uncertain increment', () => {
    for (const sum of [1, 5]) assert.equal(problemsOf(['ok', 'uncertain', 'failed'], sum), '');
  });

  it('finds a doubled increment beside an uncertain one that was lost', () => {
    assert.match(problemsOf(['uncertain', 'uncertain'], 8), /add 4 .* was applied 2 times/);
  });

  it('finds a stored increment that was reported as not applied', () => {
    assert.match(problemsOf(['uncertain', 'failed'], 4), /add 4 .* was reported as not applied/);
  });

  it('finds an acknowledged increment that was lost', () => {
    assert.match(problemsOf(['ok', 'uncertain'], 4), /add 1 .* was lost/);
  });
});

it('gives each increment of a counter its own digit, within the safe integers', () => {
  const series = new CounterSeries('counter');
  const increments = Array.from({ length: 60 }, () => series.nextIncrement());
  assert.equal(new Set(increments.map(({ key, step }) => `${key} ${step}`)).size, 60);
  assert.ok(increments.every(({ step }) => Number.isSafeInteger(step * 4)));
  assert.deepEqual(series.keys.map(String), [...new Set(increments.map(({ key }) => `${key}`))]);
});
