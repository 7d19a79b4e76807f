/**
 * Assigns test files to suites by name: `NAME.test.ts` is fast, `NAME.slow.test.ts` is slow, and
 * `NAME.long.test.ts` runs only in the long suite. Paths are relative to dist/test/.
 */
import { existsSync, readdirSync } from 'node:fs';

const isSlow = (path) => path.endsWith('.slow.test.js');
const isLongOnly = (path) => path.endsWith('.long.test.js');
const isFast = (path) => !isSlow(path) && !isLongOnly(path);
const isIntegration = (path) => path.startsWith('integration/');

/** These run in virtual time, so they can wait for the CPU while real nodes are idle. */
export const isSlowSimulation = (path) =>
  !isFast(path) && /^(mutants|scenarios|simulation)\//.test(path);

/** A file named `NAME.exclusive.*` keeps two cores busy, so no other file runs beside it. */
export const needsAllCores = (path) => path.includes('.exclusive.');

export const suites = {
  fast: isFast,
  slow: isSlow,
  all: () => true,
  unit: (path) => !isIntegration(path),
  integration: isIntegration,
  long: (path) => !isFast(path) || /^(simulation|upgrade)\//.test(path),
};

/** Lists a suite's files, cheapest kind first. With filters, a path must contain one of them. */
export function findTests(folder, suite, filters) {
  if (!existsSync(folder)) return [];
  // Slow scenarios are short enough to fill the cores while the last simulation ends.
  const slowCost = (path) => (path.startsWith('scenarios/') ? 3 : 2);
  const cost = (path) => (isFast(path) ? Number(isIntegration(path)) : slowCost(path));
  const parts = filters.map((filter) =>
    filter.replace(/^(\.\/)?(dist\/)?test\//, '').replace(/\.ts$/, '.js'),
  );
  return readdirSync(folder, { recursive: true })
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
