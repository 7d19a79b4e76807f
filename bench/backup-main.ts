/** The command line of `npm run bench:backup`; see {@link help}. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { QuorateError } from '../src/base/quorate-error.ts';
import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { say } from '../src/cli/framework/terminal.ts';
import {
  type StepName,
  type StepResult,
  type StepSample,
  stepNames,
  stepsToRun,
  summarizeSteps,
} from './backup-plan.ts';
import { type BuildCluster, requireBuild, startBuild, thisBuild } from './build-cluster.ts';
import { parseFlags, readChoices, readNumbers } from './flags.ts';
import { runMain } from './main.ts';
import { usageOf } from './node-usage.ts';
import { type RunScope, withRunScope } from './run-scope.ts';

const help = `npm run bench:backup -- [options]: measures import and export on three durable nodes

For each size it imports a CSV file, exports the cluster, verifies the export and restores it into a
new cluster. Values have 100 bytes, and the CLI has a 256 MB heap. Memory is peak anonymous RSS.

  --keys N[,N]    the sizes; 100000,1000000
  --steps A,B     ${stepNames.join(', ')}; all of these. A step that only produces the
                  input of a chosen step runs as rarely as possible and is not reported.
  --rounds N      measurements per row, each on new clusters; 1
  --baseline DIR  also measure the built checkout in DIR, with its own CLI and nodes; repeatable
  --json          print the result as JSON

Builds take turns, in reverse order every second round. Figures are medians over the rounds.
"× baseline" is the speed relative to the first baseline, taken within each round.
`;

/** One build's turn in a round. */
interface Turn extends Pick<StepSample, 'keys' | 'build' | 'round'> {
  readonly csv: string;
  readonly backup: string;
}

const nameOf = (build: string) => (build === thisBuild ? 'this build' : basename(build));
const columns: readonly Column<StepResult>[] = [
  { head: 'step', cell: ({ step }) => step, isText: true },
  { head: 'keys', cell: ({ keys }) => keys },
  { head: 'build', cell: ({ build }) => nameOf(build), isText: true },
  { head: 'seconds', cell: ({ seconds }) => seconds, digits: 1 },
  { head: 'keys/s', cell: ({ keys, seconds }) => keys / seconds },
  { head: '× baseline', cell: ({ ratio }) => ratio, digits: 2 },
  { head: 'server CPU s', cell: ({ serverCpuSeconds }) => serverCpuSeconds, digits: 1 },
  { head: 'CLI MB', cell: ({ cliBytes }) => cliBytes / 1e6 },
  { head: 'largest node MB', cell: ({ nodeBytes }) => nodeBytes / 1e6 },
];

/** The field of a step's JSON output that counts the keys. */
const countFields = { import: 'written', export: undefined, verify: 'records', restore: 'stored' };
const valueBytes = 100;
const sampleEveryMs = 100;

await runMain(process.argv.includes('--help') ? help : undefined, async (signal) => {
  const { values } = parseFlags({
    options: {
      keys: { type: 'string', default: '100000,1000000' },
      steps: { type: 'string', default: stepNames.join(',') },
      rounds: { type: 'string', default: '1' },
      baseline: { type: 'string', multiple: true },
      json: { type: 'boolean' },
    },
  });
  const sizes = readNumbers(values.keys, '--keys', 100_000_000);
  const chosen = readChoices(values.steps, stepNames, '--steps');
  const rounds = readWholeNumber(values.rounds, '--rounds', 1, 20);
  const builds = [thisBuild, ...new Set(values.baseline?.map((path) => resolve(path)))];
  for (const build of builds) requireBuild(build);
  const samples: StepSample[] = [];
  const measureSize = async ({ folder }: RunScope, keys: number) => {
    const csv = join(folder, 'data.csv');
    await pipeline(csvLines(keys), createWriteStream(csv), { signal });
    const turns = builds.map((build) => {
      const backup = join(mkdtempSync(join(folder, 'export-')), 'backup.ndjson');
      return { keys, build, csv, backup };
    });
    for (let round = 1; round <= rounds; round++) {
      for (const turn of round % 2 === 0 ? [...turns].reverse() : turns) {
        samples.push(...(await measureTurn({ ...turn, round }, chosen, signal)));
      }
    }
  };
  try {
    for (const keys of sizes) await withRunScope(signal, (scope) => measureSize(scope, keys));
  } catch (error: unknown) {
    if (!signal.aborted) throw error;
  }
  const results = summarizeSteps(samples, builds[1]);
  const { head, rows } = layOut(columns, results);
  return values.json ? JSON.stringify(results) : formatTable(head, rows);
});

async function measureTurn(
  turn: Turn,
  chosen: readonly StepName[],
  signal: AbortSignal,
): Promise<readonly StepSample[]> {
  const steps = stepsToRun(chosen, existsSync(turn.backup));
  if (steps.includes('export')) rmSync(turn.backup, { force: true });
  const stepsByCluster = [
    steps.filter((step) => step !== 'restore'),
    steps.filter((step) => step === 'restore'),
  ];
  const samples: StepSample[] = [];
  for (const group of stepsByCluster.filter(({ length }) => length > 0)) {
    await withRunScope(signal, async (scope) => {
      const cluster = await startBuild(scope, { directory: turn.build, nodes: 3, flags: '' });
      for (const step of group) samples.push(await measureStep(scope, cluster, turn, step));
    });
  }
  return samples.filter(({ step }) => chosen.includes(step));
}

async function measureStep(
  { clock, signal }: RunScope,
  cluster: BuildCluster,
  { keys, build, round, csv, backup }: Turn,
  step: StepName,
): Promise<StepSample> {
  const words = {
    import: ['import', csv],
    export: ['export', backup],
    verify: ['import', backup, '--verify'],
    restore: ['import', backup],
  }[step];
  const counted = countFields[step];
  const flags = ['-s', cluster.addresses.join(), ...(counted ? ['-o', 'json'] : [])];
  const args = ['--max-old-space-size=256', requireBuild(build), ...words, ...flags];
  const what = `${step} of ${keys} keys with ${nameOf(build)}`;
  say(`bench: round ${round}: ${what}`);
  const serverCpuMs = () => usageOf(cluster.pids())?.cpuMs ?? Number.NaN;
  const [startCpuMs, startMs] = [serverCpuMs(), clock.monotonicMs()];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], signal });
  const peak = { cliBytes: 0, nodeBytes: 0 };
  const sample = (): void => {
    peak.cliBytes = Math.max(peak.cliBytes, usageOf([child.pid ?? 0])?.ownBytes || 0);
    peak.nodeBytes = Math.max(peak.nodeBytes, usageOf(cluster.pids())?.ownBytes || 0);
    timer = clock.schedule(sampleEveryMs, sample);
  };
  let timer = clock.schedule(sampleEveryMs, sample);
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]).finally(
    () => timer.cancel(),
  );
  // The export also holds the key that `startBuild` writes. A restore keeps its newer value.
  const expected = step === 'verify' ? keys + 1 : keys;
  if (code !== 0 || (counted && JSON.parse(output)[counted] !== expected)) {
    throw new QuorateError('INTERNAL', {}, `${what} exited with ${code}: ${output}`);
  }
  const seconds = (clock.monotonicMs() - startMs) / 1_000;
  const serverCpuSeconds = (serverCpuMs() - startCpuMs) / 1_000;
  return { step, keys, build, round, seconds, serverCpuSeconds, ...peak };
}

function* csvLines(keys: number): Iterable<string> {
  yield 'key,value\n';
  for (let index = 0; index < keys; index++)
    yield `key:${index},${String(index).padEnd(valueBytes, 'x')}\n`;
}
