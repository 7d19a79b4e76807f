import type { RunOptions, RunOutcome } from './run-seed.ts';

/** The failure must be reported before scripts/simulate.js considers the seed hung. */
const shrinkMsMax = 10 * 60_000;

/**
 * Minimizes a failing run. Tries to remove ever smaller groups of faults, last to first, and keeps a
 * removal if the run still fails. A lossy seed has hundreds of faults.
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
  for (const size of [64, 16, 4, 1].filter((each) => each === 1 || 2 * each < kept.length)) {
    for (let end = kept.length; end > 0 && performance.now() < endMs; end -= size) {
      const fewer = [...kept.slice(0, Math.max(0, end - size)), ...kept.slice(end)];
      const { problems } = await runSeed({ ...options, keptFaults: fewer });
      if (problems.length > 0) kept = fewer;
    }
  }
  return [...kept];
}
