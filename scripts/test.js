/** `npm test` and `npm run test:*`: installs, compiles, runs the static checks and then a suite. */
import { randomInt } from 'node:crypto';
import { availableParallelism, totalmem } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { check } from './check.js';
import { prepare } from './prepare.js';
import { fail, root } from './process.js';
import { runTestFile } from './test-file.js';
import { runTestFileInBackground } from './test-file-in-background.js';
import {
  findTests,
  isSlowSimulation,
  needsAllCores,
  suites,
  timeoutMinutes,
} from './test-suites.js';

const help = `npm test -- [SUITE] [FILTER...] [options]

  fast          static checks and *.test.ts: units, short scenarios and a smoke test (default)
  slow          *.slow.test.ts: real clusters and longer simulations
  all           every file
  unit          all tests outside test/integration/
  integration   all tests in test/integration/
  long          *.long.test.ts, and the slow and simulation tests at full length, one file at a time (several hours)

  FILTER        run only files whose path contains this text, with source maps and no static checks
  --jobs N      run N files at once; by default one per core, with 1 GiB of memory for each
  --times       list the time of each file, slowest first
  --verbose     print every test and its output
  --list        list the selected files without running them
  --no-build    use dist/ as it is

  QUORATE_TEST_SEED           the seed of generated input: an integer (default 1) or "random"
  QUORATE_TEST_REQUIRE_TOOLS  if set, a missing tool fails its tests instead of skipping them`;

const progressEveryMs = 15_000;
/** Enough for a test with a cluster of processes, and a simulation in the background. */
const bytesPerJob = 2 ** 30;
const testFolder = join(root, 'dist', 'test');
const sourceOf = (path) => `test/${path.replace(/\.js$/, '.ts')}`;

const { suite, filters, options } = readArguments();
const jobs = readJobs();
const seed = readSeed();
if (!options['no-build'] && !(await prepare())) {
  finish({ passed: 0, failed: 1, skips: [] }, ['compilation']);
} else {
  const files = selectFiles();
  if (options.list) console.log(files.map(sourceOf).join('\n'));
  else await runSuite(files);
}

function readArguments() {
  const flags = ['times', 'verbose', 'list', 'no-build', 'help'];
  try {
    const { values, positionals } = parseArgs({
      options: {
        ...Object.fromEntries(flags.map((name) => [name, { type: 'boolean' }])),
        jobs: { type: 'string' },
      },
      allowPositionals: true,
    });
    if (values.help) {
      console.log(help);
      process.exit(0);
    }
    const [first = 'fast', ...rest] = positionals;
    if (Object.hasOwn(suites, first)) return { suite: first, filters: rest, options: values };
    return { suite: 'all', filters: positionals, options: values };
  } catch (error) {
    return fail(`${error.message}\n\n${help}`, 2);
  }
}

function readJobs() {
  if (options.jobs === undefined) {
    const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || Infinity);
    return Math.max(1, Math.min(availableParallelism(), Math.floor(memoryBytes / bytesPerJob)));
  }
  if (!/^[1-9]\d*$/.test(options.jobs)) fail('--jobs must be a positive integer.', 2);
  return Number(options.jobs);
}

/** Chooses one seed for all test files, which read it in test/support/seed.ts. */
function readSeed() {
  const given = process.env.QUORATE_TEST_SEED || '1';
  if (!/^(\d{1,15}|random)$/.test(given))
    fail('QUORATE_TEST_SEED must be an integer or "random".', 2);
  process.env.QUORATE_TEST_SEED = given === 'random' ? String(randomInt(2 ** 30)) : given;
  return process.env.QUORATE_TEST_SEED;
}

function selectFiles() {
  const unmatched = filters.find((filter) => findTests(testFolder, suite, [filter]).length === 0);
  if (unmatched !== undefined) fail(`no file of the suite "${suite}" matches "${unmatched}".`, 2);
  const files = findTests(testFolder, suite, filters);
  if (files.length === 0) fail('dist/ has no tests: run "npm run build".', 2);
  return files;
}

async function runSuite(files) {
  const hasChecks = ['fast', 'all'].includes(suite) && filters.length === 0;
  const [failedChecks, results] = await Promise.all([
    hasChecks ? check({ isCompiled: !options['no-build'] }) : [],
    runFiles(files),
  ]);
  if (options.times) {
    for (const { label, elapsedMs } of results.toSorted((a, b) => b.elapsedMs - a.elapsedMs)) {
      console.log(`${(elapsedMs / 1000).toFixed(1).padStart(6)} s  ${label}`);
    }
  }
  console.log(
    `Ran ${results.length} of ${files.length} files in ${Math.round(process.uptime())} s (jobs: ${jobs}, seed: ${seed}).`,
  );
  if (results.length < files.length) process.exitCode = 1;
  const failedFiles = results.filter(({ failed }) => failed > 0);
  if (failedFiles.length > 0) {
    const labels = failedFiles.map(({ label }) => label).join(' ');
    console.log(`To reproduce: QUORATE_TEST_SEED=${seed} npm test -- ${suite} ${labels}`);
  }
  const skips = results.flatMap((result) => result.skips);
  if (suite === 'slow' && filters.length === 0) {
    const omitted = findTests(testFolder, 'long', ['.long.test.']);
    skips.push(...omitted.map(() => 'the whole file runs only in test:long'));
  }
  const sum = (count) => results.reduce((total, result) => total + result[count], 0);
  finish({ passed: sum('passed'), failed: sum('failed') + failedChecks.length, skips }, [
    ...failedChecks,
    ...failedFiles.map(({ label, firstFailure }) => firstFailure ?? label),
  ]);
}

async function runFiles(files) {
  if (suite === 'long') process.env.QUORATE_TEST_LONG = '1';
  const isLong = process.env.QUORATE_TEST_LONG !== undefined;
  // Source maps cost every process a fifth more CPU time, so whole suites run without them.
  if (filters.length > 0)
    process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --enable-source-maps`.trim();
  // Parsing extra CA certificates costs every process 0.1 s, and the fast suite downloads nothing.
  if (suite === 'fast') delete process.env.NODE_EXTRA_CA_CERTS;
  // node:test adds process listeners for every file.
  process.setMaxListeners(0);
  const interrupt = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interrupt.abort());
  const { signal } = interrupt;

  const running = new Set();
  const results = [];
  const worker = async (queue, run = runTestFile) => {
    while (queue.length > 0 && !signal.aborted) {
      const path = queue.shift();
      const label = sourceOf(path);
      const timeoutMs = (isLong ? 120 : timeoutMinutes(path)) * 60_000;
      const startMs = performance.now();
      running.add(label);
      const counts = await run(join(testFolder, path), {
        label,
        timeoutMs,
        signal,
        isVerbose: options.verbose,
      });
      running.delete(label);
      results.push({ ...counts, label, elapsedMs: performance.now() - startMs });
    }
  };
  const progress = setInterval(() => {
    console.log(`${results.length}/${files.length} files done; running ${[...running].join(', ')}`);
  }, progressEveryMs);
  // Full-length tests take measurements, so they run alone.
  const background = files.filter((path) => !isLong && isSlowSimulation(path));
  const foreground = files.filter((path) => !background.includes(path));
  const exclusive = foreground.filter((path) => isLong || needsAllCores(path));
  const shared = foreground.filter((path) => !exclusive.includes(path));
  const workers = (queue, run) =>
    Promise.all(Array.from({ length: jobs }, () => worker(queue, run)));
  const runAll = async () => {
    await workers(shared);
    await worker(exclusive);
    await worker(background);
  };
  // Real nodes often leave the cores idle, so background workers run in addition.
  await Promise.all([runAll(), workers(background, runTestFileInBackground)]);
  clearInterval(progress);
  return results;
}

function finish({ passed, failed, skips }, failures) {
  for (const reason of new Set(skips)) {
    console.log(`${skips.filter((other) => other === reason).length} skipped: ${reason}`);
  }
  for (const name of failures) console.log(`FAILED  ${name}`);
  console.log(`${passed} passed, ${failed} failed, ${skips.length} skipped`);
  if (failed > 0) process.exitCode = 1;
}
