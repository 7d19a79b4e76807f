/** The command line of `npm run bench:growth`: the main benchmark, run once for each size. */
import { QuorateError } from '../src/base/quorate-error.ts';
import { type Column, formatErrors, layOut } from '../src/cli/bench/columns.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { NodeClient } from '../src/client/transport/node-client.ts';
import { sleep } from '../src/runtime/clock.ts';
import { readNumbers } from './framework/flags.ts';
import { runMain } from './framework/main.ts';
import { type RunScope, withRunScope } from './framework/run-scope.ts';
import type { GetPutResult } from './get-put/get-put-plan.ts';
import { measureGetPut, startServers } from './get-put/get-put-run.ts';
import { type GetPutSettings, getPutOptions, readSettings } from './get-put/get-put-settings.ts';
import type { Cluster } from './servers/cluster.ts';
import { usageOf } from './servers/node-usage.ts';

const help = `npm run bench:growth -- [options]: repeats npm run bench for clusters of different sizes

Each number is one run, in which the other two sizes are 1,000 keys, 4 nodes or 100-byte values.

  --keys N,N         10000,100000,1000000
  --nodes N,N        3,4,8,16
  --value-bytes N,N  10,100,1024,16384,65536

The load and report flags of npm run bench apply, with these defaults: --seconds 3 --rounds 1
--storage disk --levels QUORUM --path pipelined --coordinators all --in-flight 256 --no-echo.
After each run, a durable node is killed and restarted to time its startup and anti-entropy.
`;

const options = {
  ...getPutOptions,
  keys: { type: 'string', default: '10000,100000,1000000' },
  nodes: { type: 'string', default: '3,4,8,16' },
  'value-bytes': { type: 'string', default: '10,100,1024,16384,65536' },
  seconds: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '1' },
  storage: { type: 'string', default: 'disk' },
  levels: { type: 'string', default: 'QUORUM' },
  path: { type: 'string', default: 'pipelined' },
  coordinators: { type: 'string', default: 'all' },
  'in-flight': { type: 'string', default: '256' },
  'no-echo': { type: 'boolean', default: true },
} as const;

const baseSize = { keys: 1_000, nodes: 4, valueBytes: 100 };
type Size = typeof baseSize;
/** The warm-up grows with the cluster, because each node needs thousands of calls for its JIT. */
const warmUpMsPerNode = 1_000;
const pollMs = 500;

interface Recovery {
  /** Time from restarting a killed node until the cluster is ready. */
  readonly startMs?: number;
  /** Elapsed time and CPU time per node of anti-entropy after the restart. */
  readonly comparison?: { readonly tookMs: number; readonly cpuMs: number };
}

const secondsOf = (ms: number | undefined) => ms && ms / 1_000;
const columns: readonly Column<Size & Recovery & GetPutResult>[] = [
  { head: 'keys', cell: ({ keys }) => keys },
  { head: 'nodes', cell: ({ nodes }) => nodes },
  { head: 'value bytes', cell: ({ valueBytes }) => valueBytes },
  { head: 'in flight', cell: ({ inFlight }) => inFlight },
  { head: 'operation', cell: ({ operation }) => operation, isText: true },
  { head: 'calls/s', cell: ({ callsPerSecond }) => callsPerSecond },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms },
  { head: 'node µs/call', cell: ({ nodeCpuMicros }) => nodeCpuMicros, digits: 1 },
  { head: 'private MiB', cell: ({ nodeOwnMebibytes }) => nodeOwnMebibytes },
  { head: 'peak RSS MiB', cell: ({ nodeMebibytesMax }) => nodeMebibytesMax },
  { head: 'restart s', cell: ({ startMs }) => secondsOf(startMs), digits: 1 },
  { head: 'repair s', cell: ({ comparison }) => secondsOf(comparison?.tookMs), digits: 1 },
  { head: 'repair CPU s', cell: ({ comparison }) => secondsOf(comparison?.cpuMs), digits: 1 },
  { head: 'errors', cell: ({ errorsByCode }) => formatErrors(errorsByCode), isText: true },
  { head: 'wrong', cell: ({ wrong }) => wrong || undefined },
];

await runMain(help, options, async (values, { signal }) => {
  const sizes = [
    ...readNumbers(values.keys, '--keys', 10_000_000).map((keys) => ({ ...baseSize, keys })),
    ...readNumbers(values.nodes, '--nodes', 16).map((nodes) => ({ ...baseSize, nodes })),
    ...readNumbers(values['value-bytes'], '--value-bytes', 1024 * 1024).map((valueBytes) => ({
      ...baseSize,
      valueBytes,
    })),
  ];
  // Each run replaces these three sizes.
  const settings = readSettings({ ...values, keys: '1', nodes: '3', 'value-bytes': '0' });
  const runs = [];
  for (const size of sizes) {
    try {
      runs.push(await withRunScope(signal, (scope) => measureSize(scope, settings, size)));
    } catch (error: unknown) {
      if (signal.aborted) break;
      // A failure at one size does not invalidate the others.
      say(`bench: ${QuorateError.from(error).message}`);
      process.exitCode = 1;
    }
  }
  if (values.json) return JSON.stringify(runs);
  const results = runs.flatMap((run) => run.results.map((result) => ({ ...run, ...result })));
  const { head, rows } = layOut(columns, results);
  return formatTable(head, rows);
});

async function measureSize(scope: RunScope, common: GetPutSettings, size: Size) {
  const { keys, nodes, valueBytes } = size;
  scope.signal.throwIfAborted();
  say(`bench: ${keys} keys, ${nodes} nodes, ${valueBytes} bytes`);
  const warmUp = { inFlight: 256, durationMs: nodes * warmUpMsPerNode };
  const settings = { ...common, nodes, load: { ...common.load, keys, valueBytes, warmUp } };
  const servers = await startServers(scope, settings);
  const results = await measureGetPut(scope, settings, servers);
  const durable = servers.clusters.get('disk');
  return { ...size, results, ...(durable && (await measureRecovery(scope, durable))) };
}

/** Kills and restarts a node, then waits until the repair backlog is empty. */
async function measureRecovery(scope: RunScope, cluster: Cluster): Promise<Recovery> {
  const { clock, signal } = scope;
  await cluster.nodes[1]?.kill();
  const killedMs = clock.monotonicMs();
  await cluster.start(signal);
  const readyMs = clock.monotonicMs();
  const client = new NodeClient(cluster.addresses[0] ?? '');
  scope.defer(() => client.close());
  const cpuMs = () => (usageOf(cluster.pids())?.cpuMs ?? 0) / cluster.nodes.length;
  const cpuBeforeMs = cpuMs();
  while ((await client.describeCluster()).nodes.some(({ mayLack }) => mayLack !== 0)) {
    signal.throwIfAborted();
    await sleep(clock, pollMs);
  }
  const comparison = { tookMs: clock.monotonicMs() - readyMs, cpuMs: cpuMs() - cpuBeforeMs };
  return { startMs: readyMs - killedMs, comparison };
}
