/** `npm run release:check`: runs everything that a release needs, and prints one table of stages. */
import { mkdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { prepare } from './prepare.js';
import { fail, interruptSignal, root } from './process.js';
import { ReleaseRun } from './release-run.js';
import { stages } from './release-stages.js';
import { chooseTestSeed, describeCommit } from './test-seed.js';

const names = stages.map(({ name }) => name);
const help = `npm run release:check -- [STAGE...] [--minutes N]

  STAGE        run only these stages: ${names.join(', ')}
  --minutes N  fresh seeds run until N minutes have passed since the start, and until every simulator
               mode has its minimum number of seeds; 90 by default, or 0 if stages are named

  QUORATE_TEST_SEED  the seed of all generated input; drawn at random by default

On Debian 12, ".ci/install-tools --release" installs the tools that the stages need.`;

const { selected, minutes } = readArguments();
if (process.platform !== 'linux') fail('the release check needs Linux.', 2);
const seed = chooseTestSeed('random');
const commit = describeCommit();
process.env.QUORATE_TEST_REQUIRE_TOOLS = '1';
if (!(await prepare())) fail('not started: the sources do not compile, see above.');
const logFolder = join(root, 'release', 'logs');
mkdirSync(logFolder, { recursive: true });
console.log(`Checking ${commit} with seed ${seed}. Each stage writes a log to release/logs/.`);
const run = new ReleaseRun({
  jobs: availableParallelism(),
  endMs: minutes * 60_000,
  logFolder,
  signal: interruptSignal(),
  print: (text) => console.log(text.replace(/^/gm, `${formatTime(performance.now())}  `)),
});
printSummary(await run.run(stages.filter(({ name }) => selected.includes(name))));

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      options: { minutes: { type: 'string' }, help: { type: 'boolean' } },
      allowPositionals: true,
    });
    if (values.help) {
      console.log(help);
      process.exit(0);
    }
    const unknown = positionals.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`there is no stage "${unknown}".`);
    const isComplete = positionals.length === 0;
    const { minutes = isComplete ? '90' : '0' } = values;
    if (!/^\d{1,5}$/.test(minutes)) throw new Error('--minutes must be a whole number.');
    return { selected: isComplete ? names : positionals, minutes: Number(minutes) };
  } catch (error) {
    return fail(`${error.message}\n\n${help}`, 2);
  }
}

function printSummary(results) {
  const printRow = (name, time, outcome) =>
    console.log(`${name.padEnd(16)}${time.padStart(7)}  ${outcome}`);
  console.log();
  printRow('Stage', 'min:s', 'Result');
  for (const name of names) {
    const { outcome = 'not run', elapsedMs } = results.get(name) ?? {};
    printRow(name, elapsedMs === undefined ? '' : formatTime(elapsedMs), outcome);
  }
  const passed = names.filter((name) => results.get(name)?.outcome === 'passed');
  const total = `${passed.length} of ${names.length} stages passed on ${commit}, seed ${seed}`;
  printRow('Total', formatTime(performance.now()), total);
  const remaining = selected.filter((name) => !passed.includes(name));
  if (remaining.length === 0) return;
  // Without the budget, the sweep could end before it reaches the seed that failed.
  if (remaining.includes('seeds')) remaining.push(`--minutes ${minutes}`);
  console.log(
    `\nTo repeat: QUORATE_TEST_SEED=${seed} npm run release:check -- ${remaining.join(' ')}`,
  );
  process.exitCode = 1;
}

function formatTime(durationMs) {
  const seconds = Math.round(durationMs / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`.padStart(6);
}
