import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { modes } from './modes.ts';
import { allModes, sweep, transactionModes } from './sweep.ts';

describe('a sweep', () => {
  const parts = [
    { mode: 'safety', seedsMin: 2 },
    { mode: 'aged', seedsMin: 1 },
  ] as const;
  const run = (extraSeeds: number) => {
    let left = extraSeeds;
    return [...sweep(parts, 7, () => left-- > 0)].map(({ mode, seed }) => `${mode} ${seed}`);
  };

  it('runs the minimum of each mode even if no time is left', () => {
    assert.deepEqual(run(0), ['safety 7', 'safety 8', 'aged 7']);
  });

  it('continues with new seeds in the same proportions while time is left', () => {
    assert.deepEqual(run(3).slice(3), ['safety 9', 'safety 10', 'aged 8']);
  });

  it('of all modes omits none', () => {
    const swept = [...sweep(allModes, 0, () => false)].map(({ mode }) => mode);
    assert.deepEqual(new Set(swept), new Set(Object.keys(modes)));
  });

  it('can run 3,000 seeds that all have transactions', () => {
    const seeds = [...sweep(transactionModes, 0, () => false)];
    assert.equal(seeds.length, 3_000);
    assert.ok(seeds.every(({ profile }) => profile?.hasTransactions));
  });
});
