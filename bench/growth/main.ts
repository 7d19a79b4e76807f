/** Measures gets, puts and restarts with more keys, more nodes and larger values. */
import { QuorateError } from '../../src/base/quorate-error.ts';
import { ClusterBench, keyCallsOf, loadStatsOf } from '../../src/cli/bench/cluster-bench.ts';
import { type Column, formatErrors, layOut } from '../../src/cli/bench/columns.ts';
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { readNumber, readWholeNumber } from '../../src/cli/framework/readers.ts';
import { formatTable } from '../../src/cli/framework/table.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import { sleep } from '../../src/runtime/clock.ts';
import { readNumbers } from '../support/flags.ts';
import { measure, type Summary, summarize } from '../support/measure.ts';
import { runMain } from '../support/run-main.ts';
import { type RunScope, withRunScope } from '../support/run-scope.ts';
import { type Cluster, startCluster } from '../support/servers/cluster.ts';
import { usageOf } from '../support/servers/node-usage.ts';
import { connectClient } from '../support/stores/typed-client.ts';

const help = `npm run bench -- growth [options]: measures gets and puts on durable clusters of different sizes

Each number is one run, in which the other two sizes are 1,000 keys, 4 nodes or 100-byte values.

  --keys N,N         10000,100000,1000000
  --nodes N,N        3,4,8,16
  --value-bytes N,N  10,100,1024,16384,65536
  --seconds N        duration of each measurement; 3
  --rounds N         measurements per row; the result shows medians; 1
  --json             print the result as JSON

The load is 256 concurrent QUORUM calls of one typed client. After each run, a node is killed and
restarted to time its startup and anti-entropy.
`;

const options = {
  keys: { type: 'string', default: '10000,100000,1000000' },
  nodes: { type: 'string', default: '3,4,8,16' },
  'value-bytes': { type: 'string', default: '10,100,1024,16384,65536' },
  seconds: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '1' },
  json: { type: 'boolean' },
} as const;

const baseSize = { keys: 1_000, nodes: 4, valueBytes: 100 };
type Size = typeof baseSize;
const operations = ['get', 'put'] as const;
const inFlight = 256;
/** The warm-up grows with the cluster, because each node needs thousands of calls for its JIT. */
const warmUpMsPerNode = 1_000;
const pollMs = 500;

interface Timing {
  readonly rounds: number;
  readonly durationMs: number;
}

interface Result extends Summary {
  readonly operation: (typeof operations)[number];
}

interface Recovery {
  /** Time from restarting a killed node until the cluster is ready. */
  readonly startMs: number;
  /** Elapsed time and CPU time per node of anti-entropy after the restart. */
  readonly antiEntropy: { readonly tookMs: number; readonly cpuMs: number };
}

const columns: readonly Column<Size & Recovery & Result>[] = [
  { head: 'keys', cell: ({ keys }) => keys },
  { head: 'nodes', cell: ({ nodes }) => nodes },
  { head: 'value bytes', cell: ({ valueBytes }) => valueBytes },
  { head: 'operation', cell: ({ operation }) => operation, isText: true },
  { head: 'calls/s', cell: ({ callsPerSecond }) => callsPerSecond },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms },
  { head: 'node µs/call', cell: ({ nodeCpuMicros }) => nodeCpuMicros, digits: 1 },
  { head: 'private MiB', cell: ({ nodeOwnMebibytes }) => nodeOwnMebibytes },
  { head: 'peak RSS MiB', cell: ({ nodeMebibytesMax }) => nodeMebibytesMax },
  { head: 'restart s', cell: ({ startMs }) => startMs / 1_000, digits: 1 },
  { head: 'repair s', cell: ({ antiEntropy }) => antiEntropy.tookMs / 1_000, digits: 1 },
  { head: 'repair CPU s', cell: ({ antiEntropy }) => antiEntropy.cpuMs / 1_000, digits: 1 },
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
  if (sizes.some(({ nodes }) => nodes < 3)) throw usageError('--nodes must be at least 3');
  const timing = {
    rounds: readWholeNumber(values.rounds, '--rounds', 1, 20),
    durationMs: readNumber(values.seconds, '--seconds', 0.1, 600) * 1_000,
  };
  const runs = [];
  for (const size of sizes) {
    try {
      runs.push(await withRunScope(signal, (scope) => measureSize(scope, size, timing)));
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

async function measureSize(scope: RunScope, size: Size, { rounds, durationMs }: Timing) {
  const { clock, random, signal } = scope;
  const { keys, nodes, valueBytes } = size;
  signal.throwIfAborted();
  say(`bench: ${keys} keys, ${nodes} nodes, ${valueBytes} bytes`);
  const cluster = await startCluster(scope, { nodes });
  const calls = keyCallsOf(await connectClient(scope, cluster), valueBytes);
  const bench = new ClusterBench({ clock, random, stream: process.stderr, calls }, size);
  await bench.eachKey('put', signal);
  for (const operation of operations) {
    await bench.measure(operation, inFlight, nodes * warmUpMsPerNode, signal);
  }
  const rows = await measure(operations, {
    rounds,
    signal,
    say,
    describe: String,
    pidsOf: () => cluster.pids(),
    load: async (operation) =>
      loadStatsOf(await bench.measure(operation, inFlight, durationMs, signal)),
  });
  signal.throwIfAborted();
  const results = rows.map((row): Result => ({ operation: row.phase, ...summarize(row) }));
  return { ...size, results, ...(await measureRecovery(scope, cluster)) };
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
  const antiEntropy = { tookMs: clock.monotonicMs() - readyMs, cpuMs: cpuMs() - cpuBeforeMs };
  return { startMs: readyMs - killedMs, antiEntropy };
}
