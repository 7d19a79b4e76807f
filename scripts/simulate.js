/**
 * `npm run simulate`: runs the simulator on many seeds, on all cores, and says what it found.
 *
 *   node scripts/simulate.js --seeds 1000 --from 0   seeds 0 to 999, each twice to compare hashes
 *   node scripts/simulate.js --seeds 1 --from 447 --faults 0,3   one seed with some of its faults
 *
 *   --mode M   safety (default): no response is ever wrong
 *              dense: every kind of write on one key, while peer messages trigger stalls and restarts
 *              liveness: a healthy majority serves every operation while the other nodes stay broken
 *              aged: no call fails in 30 days with default settings
 *              procedures: imports, backups, restores, rebuilds and ring changes under load and faults
 *              startup: late first starts, boots without the data volume, clones, and wiped clusters
 *   --paths    lists how often the seeds took each rare path of the server
 *   --zones    with safety or liveness: the nodes run in three zones, and whole zones fail
 *   --jobs N   how many at a time; one a core by default
 *   --once     no second run of each seed
 *   --json     the figures as one line of JSON
 *
 * Exits with 1 if a seed fails.
 */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { prepare } from './prepare.js';
import { fail, root } from './process.js';

const { values } = readArgs();
const { mode } = values;
if (!['safety', 'dense', 'liveness', 'aged', 'procedures', 'startup'].includes(mode)) {
  fail(`--mode is "${mode}": use safety, dense, liveness, aged, procedures or startup.`, 2);
}
if (values.zones && !['safety', 'liveness'].includes(mode))
  fail('--zones needs --mode safety or liveness.', 2);
const from = wholeNumber('from', values.from);
const seeds = wholeNumber('seeds', values.seeds ?? (mode === 'aged' ? '20' : '1000'));
const jobs = wholeNumber('jobs', values.jobs ?? String(availableParallelism()));
const keptFaults = values.faults
  ?.split(',')
  .filter((text) => text !== '')
  .map((text) => wholeNumber('faults', text));

if (!(await prepare())) process.exit(1);

const startMs = performance.now();
const totals = { seeds: 0, operations: 0, failed: 0, withGcRound: 0, withZookeeper: 0 };
const busyMs = [];
const { rarePaths } = await import(
  pathToFileURL(join(root, 'dist', 'src', 'base', 'rare-paths.js'))
);
const pathCounts = Object.fromEntries(rarePaths.map((path) => [path, 0]));
let next = from;
await Promise.all(Array.from({ length: Math.min(jobs, seeds) }, (_, job) => runJob(job)));
tell();

function readArgs() {
  try {
    return parseArgs({
      options: {
        mode: { type: 'string', default: 'safety' },
        seeds: { type: 'string' },
        from: { type: 'string', default: '0' },
        jobs: { type: 'string' },
        faults: { type: 'string' },
        zones: { type: 'boolean', default: false },
        paths: { type: 'boolean', default: false },
        once: { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
      },
    });
  } catch (error) {
    return fail(`${error.message} See the usage at the top of scripts/simulate.js.`, 2);
  }
}

function wholeNumber(name, text) {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  return fail(`--${name} is "${text}": give a whole number.`, 2);
}

/** One worker, which takes the next seed whenever it has finished one. */
function runJob(job) {
  busyMs[job] = 0;
  return new Promise((resolve, reject) => {
    const worker = new Worker(join(root, 'dist', 'test', 'simulation', 'seed-worker.js'));
    const giveNext = () => {
      if (next >= from + seeds) {
        resolve(worker.terminate());
        return;
      }
      worker.postMessage({
        mode,
        seed: next++,
        isTwice: !values.once,
        isShrunk: true,
        ...(values.zones && { profile: { hasZones: true } }),
        ...(keptFaults !== undefined && { keptFaults }),
      });
    };
    worker.on('message', (report) => {
      busyMs[job] += report.tookMs;
      add(report);
      giveNext();
    });
    worker.on('error', reject);
    giveNext();
  });
}

function add({ seed, operations, problems, paths, faults, keptFaults: kept }) {
  for (const [path, count] of Object.entries(paths)) pathCounts[path] += count;
  totals.seeds++;
  if (paths['gc: round commits'] > 0) totals.withGcRound++;
  if (paths['zookeeper: node registers'] > 0) totals.withZookeeper++;
  totals.operations += operations;
  showProgress();
  if (problems.length === 0) return;
  totals.failed++;
  process.exitCode = 1;
  const again = `npm run simulate -- --mode ${mode}${values.zones ? ' --zones' : ''} --from ${seed} --seeds 1 --faults=${kept.join(',')}`;
  const lines = [`\nseed ${seed} fails: ${again}`, ...faults, ...problems];
  process.stderr.write(`${lines.join('\n  ')}\n`);
}

function showProgress() {
  const { seeds: done, failed } = totals;
  const line = `${done} of ${seeds} seeds, ${perSecond(done)} per second, ${failed} failed`;
  if (process.stderr.isTTY) process.stderr.write(`\r${line} `);
  else if (done < seeds && done % Math.ceil(seeds / 20) === 0) process.stderr.write(`${line}\n`);
}

function perSecond(count) {
  return Math.round((count * 1_000) / (performance.now() - startMs));
}

function tell() {
  // Excludes the second run of each seed, which only checks determinism.
  const firstRunsMs = Math.max(...busyMs, 1);
  const figures = {
    ...totals,
    seconds: Math.round((performance.now() - startMs) / 100) / 10,
    seedsPerSecond: Math.round((totals.seeds * 1_000) / firstRunsMs),
    operationsPerSecond: Math.round((totals.operations * 1_000) / firstRunsMs),
    jobs,
    ...(values.paths && { paths: pathCounts }),
  };
  if (values.json) {
    process.stdout.write(`${JSON.stringify(figures)}\n`);
    return;
  }
  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K');
  for (const [path, count] of Object.entries(figures.paths ?? {})) {
    process.stdout.write(`${String(count).padStart(9)}  ${path}\n`);
  }
  const { operations, failed, seconds } = figures;
  process.stdout.write(
    `${totals.seeds} seed${totals.seeds === 1 ? '' : 's'}, ${operations} operations, ${failed} failed, in ${seconds} s; ${totals.withGcRound} with a GC round, ${totals.withZookeeper} with ZooKeeper; ` +
      `${figures.seedsPerSecond} seeds and ${figures.operationsPerSecond} operations a second` +
      `${values.once ? '' : ' (second runs not counted)'}\n`,
  );
}
