/** The command line of `npm run bench:transfer`; see {@link help}. */
import { join } from 'node:path';
import type { Column } from '../src/cli/bench/columns.ts';
import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { NodeClient } from '../src/client/transport/node-client.ts';
import { sleep } from '../src/runtime/clock.ts';
import { type BuildCluster, startBuild, thisBuild } from './build-cluster.ts';
import { parseFlags, readChoices } from './flags.ts';
import { runMain } from './main.ts';
import { markdownTable } from './markdown-table.ts';
import { usageOf } from './node-usage.ts';
import { type RunScope, withRunScope } from './run-scope.ts';
import { nodeDriver } from './workloads/node-driver.ts';
import { fill, keysMax } from './workloads/workload.ts';

const help = `npm run bench:transfer -- [options]: times bulk transfers on four idle, durable nodes

  --baseline DIR   also measure this built checkout
  --keys N         keys in the cluster, with values of 100 bytes; 1000000
  --transfers A,B  import (an export, into a new cluster), rebuild (one node), join (a fifth node); all
  --json           print the result as JSON

A rebuild includes its fixed wait of 31 s. Memory is the peak anonymous RSS of the largest process.
`;

const transferNames = ['import', 'rebuild', 'join'] as const;
type TransferName = (typeof transferNames)[number];

interface Result {
  readonly transfer: TransferName;
  readonly build: string;
  readonly seconds: number;
  readonly ownBytes: number;
}

interface Subject {
  readonly scope: RunScope;
  readonly directory: string;
  readonly cluster: BuildCluster;
  readonly keys: number;
}

type Timing = Pick<Result, 'seconds' | 'ownBytes'>;

const pollMs = 250;
/** Nodes report client traffic for a few seconds after it ends. */
const untilIdleMs = 5_000;

const transfers: Record<TransferName, (subject: Subject) => Promise<Timing>> = {
  async import({ scope, directory, cluster, keys }) {
    const file = join(scope.folder, 'export.ndjson');
    await cluster.run(['export', file]);
    return withRunScope(scope.signal, async (inner) => {
      const target = await startBuild(inner, { directory, nodes: 4, flags: '' });
      return time(inner, target, async () => {
        const output = await target.run(['import', file, '-o', 'json']);
        if (!(JSON.parse(output).stored >= keys)) throw new Error(`incomplete import: ${output}`);
      });
    });
  },
  async rebuild({ scope, cluster }) {
    await cluster.rebuildNode();
    return time(scope, cluster, () =>
      // Key 0 is on the first node, which serves no reads until it is rebuilt.
      until(scope, () =>
        cluster.client.get(0, { consistency: 'ALL' }).then(
          () => true,
          () => false,
        ),
      ),
    );
  },
  async join({ scope, cluster }) {
    const node = await cluster.addNode();
    await sleep(scope.clock, untilIdleMs);
    const admin = new NodeClient(cluster.addresses[0] ?? '');
    scope.defer(() => admin.close());
    const { planId } = await admin.changeRing('join', { node });
    return time(scope, cluster, async () => {
      await admin.changeRing('join', { node, planId });
      await until(scope, async () => (await admin.describeCluster()).ringChange === undefined);
    });
  },
};

async function until({ clock, signal }: RunScope, isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) {
    signal.throwIfAborted();
    await sleep(clock, pollMs);
  }
}

async function time(
  { clock }: RunScope,
  cluster: BuildCluster,
  run: () => Promise<void>,
): Promise<Timing> {
  const startMs = clock.monotonicMs();
  const done = run().then(() => true);
  let ownBytes = 0;
  do ownBytes = Math.max(ownBytes, usageOf(cluster.pids())?.ownBytes ?? 0);
  while (!(await Promise.race([done, sleep(clock, pollMs)])));
  return { seconds: (clock.monotonicMs() - startMs) / 1_000, ownBytes };
}

function columnsFor(results: readonly Result[]): readonly Column<Result>[] {
  const speedUp = ({ transfer, seconds }: Result): number | undefined => {
    const baseline = results.find(
      (other) => other.build === 'baseline' && other.transfer === transfer,
    );
    return baseline && baseline.seconds / seconds;
  };
  return [
    { head: 'transfer', cell: ({ transfer }) => transfer, isText: true },
    { head: 'cluster', cell: ({ build }) => build, isText: true },
    { head: 'seconds', cell: ({ seconds }) => seconds, digits: 1 },
    { head: '× baseline', cell: speedUp, digits: 2 },
    { head: 'MB', cell: ({ ownBytes }) => ownBytes / 1e6 },
  ];
}

await runMain(process.argv.includes('--help') ? help : undefined, async (signal) => {
  const { values } = parseFlags({
    options: {
      baseline: { type: 'string' },
      keys: { type: 'string', default: '1000000' },
      transfers: { type: 'string', default: transferNames.join(',') },
      json: { type: 'boolean' },
    },
  });
  const keys = readWholeNumber(values.keys, '--keys', 1, keysMax);
  const chosen = readChoices(values.transfers, transferNames, '--transfers');
  const results: Result[] = [];
  for (const [build, directory] of Object.entries({
    'this build': thisBuild,
    baseline: values.baseline,
  })) {
    if (directory === undefined) continue;
    await withRunScope(signal, async (scope) => {
      const cluster = await startBuild(scope, { directory, nodes: 4, flags: '' });
      await fill(nodeDriver(scope), { ...cluster, name: build, store: 'quorate' }, keys, signal);
      for (const transfer of transferNames.filter((name) => chosen.includes(name))) {
        say(`bench: ${build}: starting the ${transfer}`);
        const timing = await transfers[transfer]({ scope, directory, cluster, keys });
        say(`bench: ${build}: the ${transfer} took ${timing.seconds.toFixed(1)} s`);
        results.push({ transfer, build, ...timing });
      }
    });
  }
  return values.json ? JSON.stringify(results) : markdownTable(columnsFor(results), results);
});
