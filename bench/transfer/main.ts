/** Times the join and the rebuild of a node, and a join's effect on clients. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Column } from '../../src/cli/bench/columns.ts';
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { QuorateClient } from '../../src/client/index.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import { sleep } from '../../src/runtime/clock.ts';
import { readChoices, readRate } from '../support/flags.ts';
import { markdownTable } from '../support/markdown-table.ts';
import { runMain } from '../support/run-main.ts';
import { type RunScope, withRunScope } from '../support/run-scope.ts';
import { type Cluster, requireBuild, startCluster, thisBuild } from '../support/servers/cluster.ts';
import { usageOf } from '../support/servers/node-usage.ts';
import { connectClient } from '../support/stores/typed-client.ts';
import { fill, keysMax } from '../workloads/driver.ts';
import { nodeDriver } from '../workloads/node-driver.ts';
import { joinUnderLoad, type LoadPhase, loadColumns } from './transfer-load.ts';

const help = `npm run bench -- transfer [options]: times bulk transfers on four durable nodes

  --baseline DIR   also measure this built checkout
  --keys N         keys in the cluster, with values of 100 bytes; 1000000
  --transfers A,B  import (an export, into a new cluster), rebuild (one node), join (a fifth node); all
  --rate N[%]      measure only the join, and its effect on clients, under this many QUORUM calls per
                   second: half gets, half puts. A percentage is relative to this build's median
                   throughput with 64 concurrent callers. The baseline gets the same rate, so compare
                   throughput with the workloads benchmark. Without --rate, the cluster is idle
  --seconds N      with --rate, how long to measure before and after the join; 20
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

interface LoadedCluster {
  readonly scope: RunScope;
  readonly directory: string;
  readonly cluster: Cluster;
  readonly client: QuorateClient;
  readonly keys: number;
}

type Timing = Pick<Result, 'seconds' | 'ownBytes'>;

const pollMs = 250;
/** Nodes throttle streaming for a few seconds after client traffic ends. */
const untilIdleMs = 5_000;

const transfers: Record<TransferName, (subject: LoadedCluster) => Promise<Timing>> = {
  async import({ scope, directory, cluster, keys }) {
    const file = join(scope.folder, 'export.ndjson');
    const runCli = async ({ addresses }: Cluster, command: readonly string[]) => {
      const args = [requireBuild(directory), ...command, '-s', addresses.join()];
      return (await promisify(execFile)(process.execPath, args, { signal: scope.signal })).stdout;
    };
    await runCli(cluster, ['export', file]);
    return withRunScope(scope.signal, async (inner) => {
      const target = await startCluster(inner, { build: directory, nodes: 4 });
      return time(inner, target, async () => {
        const output = await runCli(target, ['import', file, '-o', 'json']);
        if (!(JSON.parse(output).stored >= keys)) throw new Error(`incomplete import: ${output}`);
      });
    });
  },
  async rebuild({ scope, cluster, client }) {
    await cluster.nodes[0]?.stop();
    await cluster.nodes[0]?.start(['--rebuild']);
    return time(scope, cluster, () =>
      // Key 0 is on the first node, which serves no reads until it is rebuilt.
      until(scope, () =>
        client.get(0, { consistency: 'ALL' }).then(
          () => true,
          () => false,
        ),
      ),
    );
  },
  async join({ scope, cluster }) {
    const node = await cluster.addNode();
    await sleep(scope.clock, untilIdleMs);
    return time(scope, cluster, () => joinRing(scope, cluster, node));
  },
};

/** Plans and commits the join of a node, and waits until its bootstrap has finished. */
async function joinRing(scope: RunScope, { addresses }: Cluster, node: string): Promise<void> {
  const admin = new NodeClient(addresses[0] ?? '');
  scope.defer(() => admin.close());
  const { planId } = await admin.changeRing('join', { node });
  await admin.changeRing('join', { node, planId });
  await until(scope, async () => (await admin.describeCluster()).ringChange === undefined);
}

async function until({ clock, signal }: RunScope, isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) {
    signal.throwIfAborted();
    await sleep(clock, pollMs);
  }
}

async function time(
  { clock }: RunScope,
  cluster: Cluster,
  run: () => Promise<void>,
): Promise<Timing> {
  const startMs = clock.monotonicMs();
  const done = run().then(() => true);
  let ownBytes = 0;
  do ownBytes = Math.max(ownBytes, usageOf(cluster.pids())?.privateBytes ?? 0);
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

const options = {
  baseline: { type: 'string' },
  keys: { type: 'string', default: '1000000' },
  transfers: { type: 'string' },
  rate: { type: 'string' },
  seconds: { type: 'string', default: '20' },
  json: { type: 'boolean' },
} as const;

await runMain(help, options, async (values, { signal }) => {
  const keys = readWholeNumber(values.keys, '--keys', 1, keysMax);
  const seconds = readWholeNumber(values.seconds, '--seconds', 1, 600);
  let rate = values.rate === undefined ? undefined : readRate(values.rate);
  const allowed: readonly TransferName[] = rate === undefined ? transferNames : ['join'];
  const chosen = readChoices(values.transfers ?? allowed.join(), transferNames, '--transfers');
  if (chosen.some((name) => !allowed.includes(name))) {
    throw usageError('--rate applies only to the join: omit --transfers');
  }
  const results: Result[] = [];
  const phases: (LoadPhase & { readonly build: string })[] = [];
  const measureBuild = async (scope: RunScope, build: string, directory: string) => {
    const cluster = await startCluster(scope, { build: directory, nodes: 4 });
    const client = await connectClient(scope, cluster, { build: directory });
    const { addresses } = cluster;
    await fill(
      nodeDriver(scope),
      { name: build, store: 'quorate', addresses, client },
      keys,
      signal,
    );
    if (rate !== undefined) {
      const addAndJoin = async () => {
        const node = await cluster.addNode();
        const timing = await time(scope, cluster, () => joinRing(scope, cluster, node));
        say(`bench: ${build}: the join took ${timing.seconds.toFixed(1)} s`);
      };
      const load = { cluster, client, keys, rate, seconds };
      const measured = await joinUnderLoad(scope, load, addAndJoin);
      phases.push(...measured.phases.map((phase) => ({ ...phase, build })));
      // The baseline gets the same load, so that the latencies are comparable.
      rate = { kind: 'absolute', perSecond: measured.perSecond };
      return;
    }
    for (const transfer of transferNames.filter((name) => chosen.includes(name))) {
      say(`bench: ${build}: starting the ${transfer}`);
      const timing = await transfers[transfer]({ scope, directory, cluster, client, keys });
      say(`bench: ${build}: the ${transfer} took ${timing.seconds.toFixed(1)} s`);
      results.push({ transfer, build, ...timing });
    }
  };
  const builds = { 'this build': thisBuild, baseline: values.baseline };
  for (const [build, directory] of Object.entries(builds)) {
    if (directory === undefined) continue;
    await withRunScope(signal, (scope) => measureBuild(scope, build, directory));
  }
  if (values.json) return JSON.stringify(rate ? phases : results);
  return rate ? markdownTable(loadColumns, phases) : markdownTable(columnsFor(results), results);
});
