/** Checks that nodes serve or promptly refuse requests at each documented limit. */
import { existsSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { readChoice } from '../../../bench/support/flags.ts';
import { runMain } from '../../../bench/support/run-main.ts';
import { usageError } from '../../../src/cli/framework/exit-code.ts';
import { readWholeNumber } from '../../../src/cli/framework/readers.ts';
import { dataProbes } from './data-probes.ts';
import { loadDataset, sliceCount } from './dataset.ts';
import { lockProbes } from './lock-probes.ts';
import { ObservedCluster } from './observed-cluster.ts';
import { type Probe, runProbe } from './probe.ts';
import { requestProbes } from './request-probes.ts';
import { watchProbes } from './watch-probes.ts';

const probes: readonly Probe[] = [...requestProbes, ...dataProbes, ...watchProbes, ...lockProbes];

const help = `npm run test:release -- limits [options]: drives three durable nodes to the limits in docs/reference/limits.md

Each request must work or be refused within 2 s, and no node may die or be declared down. With default
heaps, requests within the limits must work. Exits with 1 if a probe fails. Memory is peak anonymous RSS.

  --heap 256|default  the heap of each node in MB; 256
  --keys N            the keys to load, a multiple of ${sliceCount}; 1000000
  --only REGEXP       runs only the probes whose names match
  --data DIR          keeps the loaded keys in DIR and reuses them; probes run on a copy
  --port N            the first of three client ports; 9600

Probes:
${probes.map(({ name, load }) => `  ${name.padEnd(26)}${load}\n`).join('')}`;

const options = {
  heap: { type: 'string', default: '256' },
  keys: { type: 'string', default: '1000000' },
  only: { type: 'string', default: '' },
  data: { type: 'string' },
  port: { type: 'string', default: '9600' },
} as const;

await runMain(help, options, async (values, scope) => {
  const { signal } = scope;
  const isSmallHeap = readChoice(values.heap, ['256', 'default'], '--heap') === '256';
  const keys = readWholeNumber(values.keys, '--keys', sliceCount, 1_000_000);
  const port = readWholeNumber(values.port, '--port', 1_024, 50_000);
  const ports = [port, port + 1, port + 2];
  const chosen = probes.filter(({ name }) => new RegExp(values.only).test(name));
  if (keys % sliceCount !== 0) throw usageError(`--keys must be a multiple of ${sliceCount}`);
  if (chosen.length === 0) throw usageError(`no probe matches ${values.only}: see --help`);
  // Nodes inherit this environment.
  process.env['NODE_OPTIONS'] = isSmallHeap ? '--max-old-space-size=256' : '';

  const loaded = resolve(values.data ?? scope.folder, `${keys}-keys-port-${port}`);
  if (!existsSync(loaded)) await loadDataset(scope, { folder: loaded, ports, keys });
  const folder = join(scope.folder, 'probed');
  await cp(loaded, folder, { recursive: true });
  const cluster = new ObservedCluster(scope.clock, folder, ports);
  scope.defer(() => cluster.stop());

  let failed = 0;
  for (const probe of chosen) {
    if (signal.aborted) return 'interrupted';
    await cluster.start();
    const { row, isFailed } = await runProbe(probe, { cluster, keys, isSmallHeap, signal });
    process.stdout.write(`${row}\n`);
    if (!isFailed) continue;
    failed++;
    process.exitCode = 1;
    // Work left over from a failed probe must not fail the next one.
    await cluster.stop();
  }
  return `${chosen.length - failed} of ${chosen.length} probes passed`;
});
