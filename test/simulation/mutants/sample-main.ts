/**
 * `node dist/test/simulation/mutants/sample-main.js [--seconds N] [NAME...]`: measures how many mutants an unsteered
 * sweep of all modes finds in N CPU-seconds each, 180 by default. Without names, it draws the mutants from `QUORATE_TEST_SEED`, as it does the seeds.
 *
 * `--file src/server/….js --find TEXT --replace TEXT` tries that edit of the compiled code instead.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { firstSimulatorSeed, testSeed } from '../../support/seed.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { modes } from '../simulator/modes.ts';
import { allModes, type SweepSeed, sweep } from '../simulator/sweep.ts';
import { scenarioMutants, simulatorMutants } from './all-mutants.ts';
import type { Mutant } from './mutant.ts';
import { runSeeds } from './run-mutant.ts';

const sampleSize = 15;
const { values, positionals } = parseArgs({
  options: {
    seconds: { type: 'string', default: '180' },
    file: { type: 'string' },
    find: { type: 'string' },
    replace: { type: 'string' },
  },
  allowPositionals: true,
});
const cpuSecondsMax = Number(values.seconds);
assert.ok(cpuSecondsMax > 0, '--seconds must be a positive number');

const { file, find, replace } = values;
const given: Mutant[] = [];
if ((file ?? find ?? replace) !== undefined) {
  assert.ok(file && find && replace !== undefined, 'an edit needs --file, --find and --replace');
  given.push({
    name: `edit ${process.pid} of ${file}`,
    edits: [{ file, find, replace }],
    profile: {},
  });
}

/** Leaving out the rare mutants would overstate the result. */
const candidates = [
  ...given,
  ...simulatorMutants,
  ...scenarioMutants.filter(({ isRare }) => isRare),
];
const random = new SeededRandom(testSeed);
const names = new Set([...given.map(({ name }) => name), ...positionals]);
const size = names.size || sampleSize;
while (names.size < size) names.add(random.pick(candidates).name);

let found = 0;
for (const name of names) {
  const mutant = candidates.find((each) => each.name === name);
  assert.ok(mutant, `no simulator mutant is named "${name}"`);
  const startSeconds = cpuSeconds();
  const { outcome, detail, failedSeed } = await runSeeds(
    mutant,
    seedsUntil(startSeconds + cpuSecondsMax),
  );
  const seconds = Math.round(cpuSeconds() - startSeconds);
  if (outcome === 'caught' && failedSeed !== undefined) {
    const { problems } = await modes[failedSeed.mode ?? 'safety'](failedSeed);
    assert.deepEqual(problems, [], `${JSON.stringify(failedSeed)} also fails without the mutant`);
    if (seconds <= cpuSecondsMax) found++;
  }
  process.stdout.write(`${outcome} after ${seconds} s: ${name}\n  ${detail.split('\n', 1)}\n`);
}
process.stdout.write(
  `Found ${found} of ${size} within ${cpuSecondsMax} CPU-seconds each, with seed ${testSeed}.\n`,
);

function* seedsUntil(endSeconds: number): Generator<SweepSeed> {
  for (const seed of sweep(allModes, firstSimulatorSeed, () => true)) {
    if (cpuSeconds() >= endSeconds) return;
    yield seed;
  }
}

/** Includes the worker threads. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
