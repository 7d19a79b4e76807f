import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { stepsToRun, summarizeSteps } from '../../../bench/backup/backup-plan.ts';

describe('the backup benchmark', () => {
  it('adds only the steps that produce missing input', () => {
    assert.deepEqual(stepsToRun(['import'], false), ['import']);
    assert.deepEqual(stepsToRun(['export'], true), ['import', 'export']);
    assert.deepEqual(stepsToRun(['restore'], false), ['import', 'export', 'restore']);
    assert.deepEqual(stepsToRun(['restore', 'import'], true), ['import', 'restore']);
  });

  it('reports medians, and their quotient as the speed relative to the baseline', () => {
    const runs = [
      ['new', 1, 1],
      ['old', 1, 8],
      ['old', 2, 4],
      ['new', 2, 2],
      ['new', 3, 3],
      ['old', 3, 15],
    ] as const;
    const samples = runs.map(([build, round, seconds]) => {
      const usage = { serverCpuSeconds: 2 * seconds, cliBytes: 1, nodeBytes: 1 };
      return { step: 'import', keys: 10, build, round, seconds, ...usage } as const;
    });
    assert.deepEqual(
      summarizeSteps(samples, 'old').map((row) => [
        row.build,
        row.seconds,
        row.serverCpuSeconds,
        row.ratio,
      ]),
      [
        ['new', 2, 4, 4],
        ['old', 8, 16, undefined],
      ],
    );
  });
});
