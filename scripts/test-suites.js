/** Assigns test files to suites by their path below dist/test/. */
import { existsSync, readdirSync } from 'node:fs';

const smokeTest = 'integration/smoke.test.js';

/** Scenarios simulate whole clusters, so the fast suite runs only these short ones. */
const fastScenarios = [
  'activity',
  'clock-skew',
  'expiry',
  'forged-messages',
  'health',
  'levels',
  'long-lived-keys',
  'outcomes',
  'paxos-shortcuts',
  'replica-repair',
  'resumed-watches',
  'ring-epochs',
  'traffic-samples',
  'versions',
  'watch-permissions',
].map((name) => `scenarios/${name}.test.js`);

/** The sweeps, load tests and scenarios for which CI has no time. */
export const longOnlyFiles = [
  'integration/benchmarks.slow',
  'integration/cluster-growth.slow',
  'integration/dashboard-keys.slow',
  'integration/data-directory-refusals.slow',
  'integration/greedy-clients.slow',
  'integration/hint-replay.slow',
  'integration/install.slow',
  'integration/memory.slow',
  'integration/plain-to-tls.slow',
  'integration/recipes.slow',
  'integration/ring-balance.slow',
  'integration/three-machines.slow',
  'integration/zones.slow',
  'integration/zookeeper-session.slow',
  'scenarios/bulk-import',
  'scenarios/coordinator-crash',
  'scenarios/corruption',
  'scenarios/deleted-keys',
  'scenarios/discarded-writes',
  'scenarios/full-disks.slow',
  'scenarios/gc-rounds',
  'scenarios/lost-disk.slow',
  'scenarios/outpaced-watchers.slow',
  'scenarios/ring-changes',
  'scenarios/tombstone-histories.slow',
  'simulation/aged-queue.slow',
  'simulation/liveness',
  'simulation/power-cuts.slow',
  'simulation/procedures.slow',
  'simulation/seeds.slow',
  'simulation/zones',
].map((name) => `${name}.test.js`);

const isIntegration = (path) => path.startsWith('integration/');
const isLongSimulation = (path) =>
  /^(scenarios\/|simulation\/(seeds|liveness|zones)\.)/.test(path) && !fastScenarios.includes(path);
const isMarkedSlow = (path) => path.endsWith('.slow.test.js') || isLongSimulation(path);
const isSlow = (path) => isMarkedSlow(path) || (isIntegration(path) && path !== smokeTest);

/** These run in virtual time, so they can wait for the CPU while real nodes are idle. */
export const isSlowSimulation = (path) =>
  isMarkedSlow(path) && /^(mutants|scenarios|simulation)\//.test(path);

/** Every file is in exactly one of `fast`, `slow` and `longOnlyFiles`. */
export const suites = {
  fast: (path) => !isSlow(path),
  slow: (path) => isSlow(path) && !longOnlyFiles.includes(path),
  all: () => true,
  unit: (path) => !isIntegration(path),
  integration: isIntegration,
  long: (path) => isSlow(path) || /^(simulation|upgrade)\//.test(path),
};

/** Lists a suite's files, cheapest kind first. With filters, a path must contain one of them. */
export function findTests(folder, suite, filters) {
  if (!existsSync(folder)) return [];
  // Slow scenarios are short enough to fill the cores while the last simulation ends.
  const slowCost = (path) => (path.startsWith('scenarios/') ? 3 : 2);
  const cost = (path) => (isMarkedSlow(path) ? slowCost(path) : Number(isIntegration(path)));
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
  if (isMarkedSlow(path)) return 15;
  return isIntegration(path) ? 5 : 3;
}

const cpuBound = [
  'benchmarks',
  'certificate-lifecycle',
  'export',
  'greedy-clients',
  'nemesis',
  'paused-nodes',
  'pipeline',
  'zones',
  'zookeeper-start',
];

/** Whether a file keeps two cores busy, so that it and a concurrent file would miss deadlines. */
export function needsAllCores(path) {
  return cpuBound.includes(/^integration\/([\w-]+)/.exec(path)?.[1]);
}
