/** Times import, export, verification and restore. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { type Column, layOut } from '../../src/cli/bench/columns.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { formatTable } from '../../src/cli/framework/table.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { readChoices, readNumbers } from '../support/flags.ts';
import { runMain } from '../support/run-main.ts';
import { type RunScope, withRunScope } from '../support/run-scope.ts';
import { type Cluster, requireBuild, startCluster, thisBuild } from '../support/servers/cluster.ts';
import { usageOf } from '../support/servers/node-usage.ts';
import {
  type StepName,
  type StepResult,
  type StepSample,
  stepNames,
  stepsToRun,
  summarizeSteps,
} from './backup-plan.ts';
import { overwriteKeys } from './overwrite-keys.ts';

const help = `npm run bench -- backup [options]: measures import and export on three durable nodes

For each size it imports a CSV file, exports the cluster, verifies the export and restores it into a
new cluster. Values have 100 bytes, and the CLI has a 256 MB heap. Memory is peak anonymous RSS.

  --keys N[,N]    numbers of keys; 100000,1000000
  --steps A,B     ${stepNames.join(', ')}; all of these. A step that only produces the
                  input of a chosen step runs as rarely as possible and is not reported.
  --writers N     callers that overwrite random keys during the export; 0
  --rounds N      measurements per row, each on new clusters; 1
  --baseline DIR  also measure the built checkout in DIR, with its own CLI and nodes; repeatable
  --json          print the result as JSON

Builds take turns, in reverse order every second round. Figures are medians over the rounds.
"× baseline" is the median speed divided by that of the first baseline.
`;

/** The run of one build in one round. */
interface BuildRun extends Pick<StepSample, 'keys' | 'build' | 'round'> {
  readonly csv: string;
  readonly backup: string;
  readonly writers: number;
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
  { head: 'slowest put ms', cell: ({ slowestPutMs }) => slowestPutMs },
];

/** The field of a step's JSON output that counts the keys. */
const countFields = { import: 'written', export: undefined, verify: 'records', restore: 'stored' };
const valueBytes = 100;
const sampleEveryMs = 100;

const options = {
  keys: { type: 'string', default: '100000,1000000' },
  steps: { type: 'string', default: stepNames.join(',') },
  writers: { type: 'string', default: '0' },
  rounds: { type: 'string', default: '1' },
  baseline: { type: 'string', multiple: true },
  json: { type: 'boolean' },
} as const;

await runMain(help, options, async (values, { signal }) => {
  const sizes = readNumbers(values.keys, '--keys', 100_000_000);
  const chosen = readChoices(values.steps, stepNames, '--steps');
  const rounds = readWholeNumber(values.rounds, '--rounds', 1, 20);
  const writers = readWholeNumber(values.writers, '--writers', 0, 4_096);
  const builds = [thisBuild, ...new Set(values.baseline?.map((path) => resolve(path)))];
  for (const build of builds) requireBuild(build);
  const samples: StepSample[] = [];
  const measureSize = async ({ folder }: RunScope, keys: number) => {
    const csv = join(folder, 'data.csv');
    await pipeline(csvLines(keys), createWriteStream(csv), { signal });
    const runs = builds.map((build) => {
      const backup = join(mkdtempSync(join(folder, 'export-')), 'backup.ndjson');
      return { keys, build, csv, backup, writers };
    });
    for (let round = 1; round <= rounds; round++) {
      for (const run of round % 2 === 0 ? [...runs].reverse() : runs) {
        samples.push(...(await measureBuild({ ...run, round }, chosen, signal)));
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

async function measureBuild(
  run: BuildRun,
  chosen: readonly StepName[],
  signal: AbortSignal,
): Promise<readonly StepSample[]> {
  const steps = stepsToRun(chosen, existsSync(run.backup));
  if (steps.includes('export')) rmSync(run.backup, { force: true });
  const stepsByCluster = [
    steps.filter((step) => step !== 'restore'),
    steps.filter((step) => step === 'restore'),
  ];
  const samples: StepSample[] = [];
  for (const group of stepsByCluster.filter(({ length }) => length > 0)) {
    await withRunScope(signal, async (scope) => {
      const cluster = await startCluster(scope, { build: run.build, nodes: 3 });
      for (const step of group) samples.push(await measureStep(scope, cluster, run, step));
    });
  }
  return samples.filter(({ step }) => chosen.includes(step));
}

async function measureStep(
  scope: RunScope,
  cluster: Cluster,
  { keys, build, round, csv, backup, writers }: BuildRun,
  step: StepName,
): Promise<StepSample> {
  const { clock, signal } = scope;
  const load = { writers, keys, value: 'y'.repeat(valueBytes) };
  const isLoaded = step === 'export' && writers > 0;
  const stopLoad = isLoaded ? await overwriteKeys(scope, cluster, load) : undefined;
  const command = {
    import: ['import', csv],
    export: ['export', backup],
    verify: ['import', backup, '--verify'],
    restore: ['import', backup],
  }[step];
  const countField = countFields[step];
  const flags = ['-s', cluster.addresses.join(), ...(countField ? ['-o', 'json'] : [])];
  const args = ['--max-old-space-size=256', requireBuild(build), ...command, ...flags];
  const label = `${step} of ${keys} keys with ${nameOf(build)}`;
  say(`bench: round ${round}: ${label}`);
  const serverCpuMs = () => usageOf(cluster.pids())?.cpuMs ?? Number.NaN;
  const [startCpuMs, startMs] = [serverCpuMs(), clock.monotonicMs()];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], signal });
  const peak = { cliBytes: 0, nodeBytes: 0 };
  const sample = (): void => {
    peak.cliBytes = Math.max(peak.cliBytes, usageOf([child.pid ?? 0])?.privateBytes || 0);
    peak.nodeBytes = Math.max(peak.nodeBytes, usageOf(cluster.pids())?.privateBytes || 0);
    timer = clock.schedule(sampleEveryMs, sample);
  };
  let timer = clock.schedule(sampleEveryMs, sample);
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]).finally(
    () => timer.cancel(),
  );
  // The export also holds the `ready` key. A restore skips it, because the new cluster's is newer.
  const expected = step === 'verify' ? keys + 1 : keys;
  if (code !== 0 || (countField && JSON.parse(output)[countField] !== expected)) {
    throw new QuorateError('INTERNAL', {}, `${label} exited with ${code}: ${output}`);
  }
  const seconds = (clock.monotonicMs() - startMs) / 1_000;
  const serverCpuSeconds = (serverCpuMs() - startCpuMs) / 1_000;
  const slowestPutMs = await stopLoad?.();
  return { step, keys, build, round, seconds, serverCpuSeconds, slowestPutMs, ...peak };
}

function* csvLines(keys: number): Iterable<string> {
  yield 'key,value\n';
  for (let index = 0; index < keys; index++)
    yield `key:${index},${String(index).padEnd(valueBytes, 'x')}\n`;
}
