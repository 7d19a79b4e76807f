import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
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

/** `count` consecutive seeds, starting at `first`. */
export function seedsFrom(first: number, count: number): readonly number[] {
  return Array.from({ length: count }, (_, index) => first + index);
}
