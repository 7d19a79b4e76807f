import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { firstSimulatorSeed } from '../../support/seed.ts';
import { type Mode, modes } from './modes.ts';

/** Runs the seeds and fails on the first violation. */
export async function checkSeeds(
  seeds: readonly number[],
  context: TestContext,
  mode: Mode = 'safety',
): Promise<void> {
  let operations = 0;
  for (const seed of seeds) {
    const run = await modes[mode]({ seed });
    assert.deepEqual(
      run.problems,
      [],
      `npm run simulate -- --mode ${mode} --from ${seed} --seeds 1`,
    );
    operations += run.operations;
  }
  context.diagnostic(`${seeds.length} seeds, ${operations} operations`);
}

/**
 * `count` consecutive seeds that depend on the test seed.
 *
 * @param offset how many seeds to skip, because another test runs them with the same profile.
 */
export function drawSeeds(count: number, offset = 0): readonly number[] {
  return Array.from({ length: count }, (_, index) => firstSimulatorSeed + offset + index);
}
