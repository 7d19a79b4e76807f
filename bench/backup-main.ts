/** The command line of `npm run bench:backup`; see {@link help}. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { runMain } from './main.ts';
import { usageOf } from './node-usage.ts';
import { type OwnCluster, withServers } from './servers.ts';

const help = `npm run bench:backup -- [options]: measures import and export on three durable nodes

For each size it imports a CSV file, exports the cluster, verifies the export and restores it into a
new cluster. Values have 100 bytes, and the CLI has a 256 MB heap. Memory is peak anonymous RSS.

  --keys N[,N]  the sizes; 100000,1000000
  --json        print the result as JSON
`;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000,1000000' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

interface Step {
  readonly name: string;
  readonly words: readonly string[];
  /** The field of the JSON output that must equal the number of keys. */
  readonly counted?: string;
}

interface Result {
  readonly step: string;
  readonly keys: number;
  readonly seconds: number;
  readonly cliBytes: number;
  readonly nodeBytes: number;
}

const columns: readonly Column<Result>[] = [
  { head: '', cell: ({ step }) => step },
  { head: 'keys', cell: ({ keys }) => keys },
  { head: 'seconds', cell: ({ seconds }) => seconds, digits: 1 },
  { head: 'keys/s', cell: ({ keys, seconds }) => keys / seconds },
  { head: 'CLI MB', cell: ({ cliBytes }) => cliBytes / 1e6 },
  { head: 'largest node MB', cell: ({ nodeBytes }) => nodeBytes / 1e6 },
];

const valueBytes = 100;
const sampleEveryMs = 100;
const clock = new SystemClock();
const cli = fileURLToPath(new URL('../../bin/quorate.js', import.meta.url));

await runMain(values.help ? help : undefined, async (signal) => {
  const sizes = values.keys
    .split(',')
    .map((size) => readWholeNumber(size, '--keys', 1, 100_000_000));
  const results: Result[] = [];
  for (const keys of sizes) {
    const folder = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
    try {
      results.push(...(await measureSize(keys, folder, signal)));
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }
  const { head, rows } = layOut(columns, results);
  return values.json ? JSON.stringify(results) : formatTable(head, rows);
});

async function measureSize(keys: number, folder: string, signal: AbortSignal): Promise<Result[]> {
  const [csv, backup] = [join(folder, 'data.csv'), join(folder, 'backup.ndjson')];
  await pipeline(csvLines(keys), createWriteStream(csv));
  const stepsByCluster: readonly (readonly Step[])[] = [
    [
      { name: 'import CSV', words: ['import', csv], counted: 'written' },
      { name: 'export', words: ['export', backup] },
      { name: 'verify', words: ['import', backup, '--verify'], counted: 'records' },
    ],
    [{ name: 'restore', words: ['import', backup], counted: 'stored' }],
  ];
  const servers = { places: ['disk'], mode: 'BOTH', nodes: 3, echo: false } as const;
  const options = { ...servers, valueBytes, isKilling: false, say, signal };
  const results: Result[] = [];
  for (const steps of stepsByCluster) {
    await withServers(clock, options, async ({ own: { disk } }) => {
      if (disk === undefined) return;
      for (const step of steps) results.push(await measureStep(step, keys, disk, signal));
    });
  }
  return results;
}

async function measureStep(
  { name, words, counted }: Step,
  keys: number,
  cluster: OwnCluster,
  signal: AbortSignal,
): Promise<Result> {
  const flags = ['-s', cluster.addresses.join(), ...(counted ? ['-o', 'json'] : [])];
  const args = ['--max-old-space-size=256', cli, ...words, ...flags];
  const startMs = clock.monotonicMs();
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
  if (code !== 0 || (counted && JSON.parse(output)[counted] !== keys)) {
    throw new Error(`${name} of ${keys} keys exited with ${code}: ${output}`);
  }
  return { step: name, keys, seconds: (clock.monotonicMs() - startMs) / 1_000, ...peak };
}

function* csvLines(keys: number): Iterable<string> {
  yield 'key,value\n';
  for (let index = 0; index < keys; index++)
    yield `key:${index},${String(index).padEnd(valueBytes, 'x')}\n`;
}
