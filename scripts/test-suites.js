/**
 * Assigns test files to suites by name: `NAME.test.ts` is fast, `NAME.slow.test.ts` is slow, and
 * `NAME.long.test.ts` runs only in the release check and the long suite.
 * Paths are relative to dist/test/.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './process.js';

export const testFolder = join(root, 'dist', 'test');
export const sourceOf = (path) => `test/${path.replace(/\.js$/, '.ts')}`;

const isSlow = (path) => path.endsWith('.slow.test.js');
const isLongOnly = (path) => path.endsWith('.long.test.js');
const isFast = (path) => !isSlow(path) && !isLongOnly(path);
const isIntegration = (path) => path.startsWith('integration/');

/** These run in virtual time, so they can wait for the CPU while real nodes are idle. */
export const isSlowSimulation = (path) =>
  !isFast(path) && /^simulation\/(mutants|scenarios|simulator)\/(?!nemesis)/.test(path);

/** A file named `NAME.exclusive.*` keeps two cores busy, so no other file runs beside it. */
export const needsAllCores = (path) => path.includes('.exclusive.');

/** A file named `NAME.timed.*` asserts durations or rates in the longer runs, where it runs alone. */
export const isTimed = (path) => path.includes('.timed.');

/** Whether a file may share a process with others. `NAME.isolated.*` depends on process-wide state. */
export const sharesProcess = (path) =>
  !path.includes('.isolated.') &&
  (isSlowSimulation(path) || (isFast(path) && !isIntegration(path)));

/** The one stage of the release check that runs a file. */
export function releaseStageOf(path) {
  if (path.startsWith('integration/faults/nemesis.')) return 'nemesis';
  if (isTimed(path)) return 'timing';
  if (path.startsWith('compatibility/upgrade/')) return 'upgrades';
  if (isFast(path)) return 'fast';
  if (path.startsWith('simulation/mutants/'))
    return isSlowSimulation(path) ? 'mutants' : 'nemesis-mutants';
  return isSlowSimulation(path) ? 'scenarios' : 'integration';
}

export const suites = {
  fast: isFast,
  slow: isSlow,
  all: () => true,
  'release-check': () => true,
  long: (path) => !isFast(path) || /^(simulation\/simulator|compatibility\/upgrade)\//.test(path),
};

/** Lists a suite's files, cheapest kind first. With filters, a path must contain one of them. */
export function findTests(suite, filters) {
  if (!existsSync(testFolder)) return [];
  // Slow scenarios are short enough to fill the cores while the last simulation ends.
  const slowCost = (path) => (path.startsWith('simulation/scenarios/') ? 3 : 2);
  const cost = (path) => (isFast(path) ? Number(isIntegration(path)) : slowCost(path));
  const parts = filters.map((filter) =>
    filter.replace(/^(\.\/)?(dist\/)?test\//, '').replace(/\.ts$/, '.js'),
  );
  return readdirSync(testFolder, { recursive: true })
    .filter((path) => path.endsWith('.test.js') && suites[suite](path))
    .filter((path) => parts.length === 0 || parts.some((part) => path.includes(part)))
    .sort((left, right) => cost(left) - cost(right) || (left < right ? -1 : 1));
}

/** Minutes after which a file is considered hung. */
export function timeoutMinutes(path) {
  if (isSlowSimulation(path)) return 40;
  if (!isFast(path)) return 15;
  return isIntegration(path) ? 5 : 3;
}
