import { parentPort } from 'node:worker_threads';
import { takeReachedPaths } from '../../../src/base/rare-paths.ts';
import { settlePromises } from '../../support/simulated-time.ts';
import type { ExportCounts } from './exporters.ts';
import { describeFault } from './faults.ts';
import { type Mode, modes } from './modes.ts';
import type { Profile } from './profile.ts';
import { shrinkFaults } from './shrink.ts';
import { countTransactions, type TransactionCounts } from './transactors.ts';

/** A task for the worker thread, which runs the seed and replies with a {@link SeedReport}. */
export interface SeedTask {
  /** `safety` by default. */
  readonly mode?: Mode | undefined;
  readonly seed: number;
  /** Whether to run the seed twice and compare the trace hashes. */
  readonly isTwice: boolean;
  /** Indices of the faults to inject; all by default. */
  readonly keptFaults?: readonly number[];
  /** Whether to minimize the faults of a failing run. */
  readonly isShrunk: boolean;
  /** Overrides for the seed's profile. */
  readonly profile?: Partial<Profile>;
}

export interface SeedReport {
  readonly seed: number;
  readonly operations: number;
  /** How long the first run took, in milliseconds of real time. */
  readonly tookMs: number;
  readonly problems: readonly string[];
  readonly exports?: ExportCounts | undefined;
  readonly transactions?: TransactionCounts;
  /** How often the first run took each rare path. */
  readonly paths: Readonly<Record<string, number>>;
  /** The faults needed to reproduce the failure; empty if the run passed or was not shrunk. */
  readonly faults: readonly string[];
  /** The indices of `faults`; absent if the run threw, which leaves the needed faults unknown. */
  readonly keptFaults?: readonly number[];
}

async function report({
  mode = 'safety',
  isTwice,
  isShrunk,
  ...options
}: SeedTask): Promise<SeedReport> {
  const { seed } = options;
  const runSeed = modes[mode];
  const startMs = performance.now();
  takeReachedPaths();
  const first = await runSeed(options);
  const paths = Object.fromEntries(takeReachedPaths());
  const tookMs = performance.now() - startMs;
  const problems = [...first.problems];
  if (isTwice) {
    const second = await runSeed(options);
    if (second.hash !== first.hash) problems.push(`two runs differ: ${first.hash}, ${second.hash}`);
  }
  const isToShrink = isShrunk && problems.length > 0;
  const kept = isToShrink ? await shrinkFaults(runSeed, options, first) : [];
  const needed = first.faults.filter((_, index) => kept.includes(index));
  const { operations, exports } = first;
  const faults = needed.map(describeFault);
  // An unhandled rejection must surface before the report, or the next seed would be blamed.
  await settlePromises();
  const counts = { operations, exports, transactions: countTransactions(first.calls) };
  return { seed, ...counts, tookMs, problems, paths, faults, keptFaults: kept };
}

parentPort?.on('message', (task: SeedTask) => {
  report(task).then(
    (made) => parentPort?.postMessage(made),
    (error: unknown) => {
      const problems = [`the run broke off: ${error instanceof Error ? error.stack : error}`];
      const nothing = { operations: 0, tookMs: 0, paths: {}, faults: [] };
      parentPort?.postMessage({ ...nothing, seed: task.seed, problems } satisfies SeedReport);
    },
  );
});
