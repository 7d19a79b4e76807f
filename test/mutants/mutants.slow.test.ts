import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { Profile } from '../simulation/profile.ts';
import type { SeedReport, SeedTask } from '../simulation/seed-worker.ts';
import { scenarioMutants, simulatorMutants } from './all-mutants.ts';
import { brokenCopy, removeCopy } from './broken-copy.ts';
import { blindness, type Edit, type Mutant, mutants } from './mutants.ts';

/** The simulator must detect each mutant within this many operations. */
const operationsMax = 100_000;

/** The long suite runs every mutant. Other suites run a sample, to save time. */
function sampleOf<T>(all: readonly T[]): readonly T[] {
  const stride = process.env['QUORATE_TEST_LONG'] === undefined ? 8 : 1;
  return all.filter((_, index) => index % stride === 0);
}

interface Hunt {
  readonly operations: number;
  /** The first failing seed, or `undefined` if the mutant survived. */
  readonly seed: number | undefined;
  readonly problem: string;
}

/** Runs seeds against the mutated code until one fails or `limit` operations have run. */
async function hunt(
  name: string,
  edits: readonly Edit[],
  profile: Partial<Profile>,
  {
    firstSeed = 0,
    limit = operationsMax,
    mode,
  }: Pick<Mutant, 'firstSeed' | 'mode'> & { limit?: number } = {},
): Promise<Hunt> {
  const folder = brokenCopy(name, edits);
  const worker = new Worker(join(folder, 'test', 'simulation', 'seed-worker.js'), {
    stderr: true,
  });
  try {
    let operations = 0;
    for (let seed = firstSeed; operations < limit; seed++) {
      const task = { mode, seed, isTwice: false, isShrunk: false, profile } satisfies SeedTask;
      worker.postMessage(task);
      const [report]: SeedReport[] = await once(worker, 'message');
      assert(report !== undefined);
      operations += report.operations;
      const [problem] = report.problems;
      if (problem !== undefined) return { operations, seed, problem };
      assert.ok(seed < firstSeed + 5_000, 'a scenario without calls');
    }
    return { operations, seed: undefined, problem: '' };
  } finally {
    await worker.terminate();
    removeCopy(folder);
  }
}

function shorten(problem: string): string {
  const line = problem.split('\n')[0] ?? '';
  return line.length > 100 ? `${line.slice(0, 100)}…` : line;
}

describe('the simulator finds a cluster that', { concurrency: 2 }, () => {
  for (const { name, edits, profile, firstSeed, mode } of sampleOf(simulatorMutants)) {
    it(name, async (context) => {
      const { operations, seed, problem } = await hunt(name, edits, profile, { firstSeed, mode });
      assert.notEqual(seed, undefined, `not found in ${operations} operations`);
      assert.doesNotMatch(problem, /broke off/, 'an edit that cannot run shows nothing');
      context.diagnostic(`seed ${seed}, ${operations} operations: ${shorten(problem)}`);
    });
  }
});

describe('a scenario finds a cluster that', { concurrency: 2 }, () => {
  for (const { name, edits, test } of sampleOf(scenarioMutants)) {
    const [file, words] = test;
    it(name, async () => {
      const folder = brokenCopy(name, edits);
      // With this variable set, the child would report to this test runner instead of printing TAP.
      const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
      const flags = ['--test-reporter=tap', `--test-name-pattern=${words}`];
      const run = spawn(process.execPath, [...flags, join(folder, file)], {
        env,
        stdio: ['ignore', 'pipe', 'ignore'],
      });
      const output = await text(run.stdout);
      removeCopy(folder);
      assert.match(output, new RegExp(`not ok .* - .*${words}`), output);
    });
  }
});

describe('as a control, the simulator', () => {
  it('misses a quorum of one when its checkers are disabled', async () => {
    const [{ edits, profile }] = mutants as readonly [Mutant];
    // Lists, watches and locks have checks of their own.
    const quiet = { ...profile, listers: 0, watchers: 0, lockers: 0 };
    const blind = await hunt('blind', [...edits, ...blindness], quiet, { limit: 8_000 });
    assert.equal(blind.seed, undefined, blind.problem);
  });

  it('reports nothing for unmutated code', async () => {
    const [{ profile }] = mutants as readonly [Mutant];
    const sound = await hunt('sound', [], profile, { limit: 8_000 });
    assert.equal(sound.seed, undefined, sound.problem);
  });
});
