/** Runs a mutant and decides whether a check caught it. A crash of the edit proves nothing. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import type { SeedReport, SeedTask } from '../simulator/seed-worker.ts';
import { startSeedWorker } from '../simulator/start-seed-worker.ts';
import type { SweepSeed } from '../simulator/sweep.ts';
import { brokenCopy, removeCopy } from './broken-copy.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';

export interface Verdict {
  readonly outcome: 'caught' | 'survived' | 'crashed';
  /** The failed check, the crash, or the extent of the search. */
  readonly detail: string;
  readonly failedSeed?: SweepSeed;
}

/** Ends the search if a profile makes hardly any calls. */
const seedsMax = 5_000;

/** Runs seeds against the mutated code until one fails or `operationsMax` operations have run. */
export function runInSimulator(mutant: Mutant, operationsMax = 100_000): Promise<Verdict> {
  const { mode, profile } = mutant;
  const seeds = Array.from({ length: seedsMax }, (_, seed) => ({ mode, profile, seed }));
  return runSeeds(mutant, seeds, operationsMax);
}

/** Runs the given seeds against the mutated code until one fails. */
export function runSeeds(
  mutant: Mutant | ScenarioMutant,
  seeds: Iterable<SweepSeed>,
  operationsMax = Infinity,
): Promise<Verdict> {
  return withCopy(mutant, async (folder, execArgv) => {
    const worker = startSeedWorker(folder, { execArgv, stderr: true });
    try {
      let operations = 0;
      for (const task of seeds) {
        if (operations >= operationsMax) break;
        worker.postMessage({ ...task, isTwice: false, isShrunk: false } satisfies SeedTask);
        const [report] = (await once(worker, 'message')) as [SeedReport];
        operations += report.operations;
        const [problem] = report.problems;
        if (problem === undefined) continue;
        const outcome = problem.startsWith('the run broke off') ? 'crashed' : 'caught';
        const detail = `${task.mode ?? 'safety'} seed ${task.seed}, ${operations} operations: ${problem}`;
        return { outcome, detail, failedSeed: task };
      }
      assert.ok(operations > 0, 'the seeds made no calls');
      return { outcome: 'survived', detail: `not found in ${operations} operations` };
    } catch (error: unknown) {
      return { outcome: 'crashed', detail: String(error) };
    } finally {
      await worker.terminate();
    }
  });
}

/** Runs the test that the mutant names against the mutated code. */
export function runScenario(mutant: ScenarioMutant): Promise<Verdict> {
  const [file, words] = mutant.test;
  return withCopy(mutant, async (folder, execArgv) => {
    // With NODE_TEST_CONTEXT set, the child would report to this test runner instead of printing TAP.
    // The child uses the default seed, because another schedule may not expose the mutant.
    const { NODE_TEST_CONTEXT: _context, QUORATE_TEST_SEED: _seed, ...env } = process.env;
    const flags = [...execArgv, '--test-reporter=tap', `--test-name-pattern=${words}`];
    const child = spawn(process.execPath, [...flags, join(folder, file)], { env });
    const [report, errors] = await Promise.all([text(child.stdout), text(child.stderr)]);
    const failure = new RegExp(`not ok .* - .*${words}[^]*?^ *\\.\\.\\.$`, 'm').exec(report)?.[0];
    if (failure !== undefined) return { outcome: 'caught', detail: failure };
    const hasRun = new RegExp(`ok .* - .*${words}`).test(report);
    return { outcome: hasRun ? 'survived' : 'crashed', detail: report + errors };
  });
}

async function withCopy(
  { name, edits }: Mutant | ScenarioMutant,
  run: (folder: string, execArgv: string[]) => Promise<Verdict>,
): Promise<Verdict> {
  const folder = brokenCopy(name, edits);
  try {
    const recorder = pathToFileURL(join(folder, 'test/simulation/mutants/record-crashes.js'));
    const verdict = await run(folder, [`--import=${recorder}`]);
    const crash = join(folder, 'crash.txt');
    if (!existsSync(crash)) return verdict;
    return { outcome: 'crashed', detail: readFileSync(crash, 'utf8') };
  } finally {
    removeCopy(folder);
  }
}
