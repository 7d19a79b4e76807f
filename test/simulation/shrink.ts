import type { RunOptions, RunOutcome } from './run-seed.ts';

/** The failure must be reported before scripts/simulate.js considers the seed hung. */
const shrinkMsMax = 10 * 60_000;

/**
 * Minimizes a failing run. Tries to remove each fault, last to first, and keeps the removal if the
 * run still fails.
 *
 * @returns the indices of the remaining faults.
 */
export async function shrinkFaults(
  runSeed: (options: RunOptions) => Promise<RunOutcome>,
  options: RunOptions,
  failed: RunOutcome,
): Promise<number[]> {
  let kept = options.keptFaults ?? failed.faults.map((_, index) => index);
  const endMs = performance.now() + shrinkMsMax;
  for (const index of [...kept].reverse()) {
    if (performance.now() > endMs) break;
    const fewer = kept.filter((other) => other !== index);
    const { problems } = await runSeed({ ...options, keptFaults: fewer });
    if (problems.length > 0) kept = fewer;
  }
  return [...kept];
}
