/** The command line of `npm run bench:growth`; see {@link help}. */
import { parseArgs } from 'node:util';
import { QuorateError } from '../src/base/quorate-error.ts';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { NodeClient } from '../src/client/transport/node-client.ts';
import { type Clock, sleep } from '../src/runtime/clock.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { readNumbers } from './flags.ts';
import { operationsOf, planOwn, resultsOf } from './get-put-plan.ts';
import { measureOwn, type OwnScope } from './get-put-run.ts';
import { formatGrowth, type GrowthRow, type GrowthSize, planGrowth } from './growth-plan.ts';
import { runMain } from './main.ts';
import { usageOf } from './node-usage.ts';
import { type OwnCluster, withServers } from './servers.ts';

/** How many calls the typed client keeps open. */
const inFlight = 256;
const pollMs = 500;
/** Warm-up scales with cluster size: each node needs thousands of calls for JIT compilation. */
const warmUpMsPerNode = 1_000;

const help = `npm run bench:growth -- [options]: measures what calls cost in clusters of different sizes

  --keys N,N         10000,100000,1000000, with 4 nodes and values of 100 bytes
  --nodes N,N        3,4,8,16, with 1,000 keys
  --value-bytes N,N  10,100,1024,16384,65536, with 1,000 keys
  --seconds N        how long to measure gets, and then puts, for each size; 3
  --rounds N         how often to measure everything; the result shows medians; 1
  --json             print the result as JSON

Starts durable clusters, one after the other, and calls all nodes at QUORUM through the typed client, with ${inFlight} calls open.
`;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '10000,100000,1000000' },
    nodes: { type: 'string', default: '3,4,8,16' },
    'value-bytes': { type: 'string', default: '10,100,1024,16384,65536' },
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '1' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

await runMain(values.help ? help : undefined, async (signal) => {
  const sizes = planGrowth(
    readNumbers(values.keys, '--keys', 10_000_000),
    readNumbers(values.nodes, '--nodes', 16),
    readNumbers(values['value-bytes'], '--value-bytes', 1024 * 1024),
  );
  const seconds = readNumber(values.seconds, '--seconds', 0.1, 60);
  const rounds = readWholeNumber(values.rounds, '--rounds', 1, 20);
  const rows: GrowthRow[] = [];
  for (const size of sizes) {
    if (signal.aborted) break;
    try {
      rows.push(await grow(size, seconds, rounds, signal));
    } catch (error: unknown) {
      // The other sizes are still worth having.
      say(`bench: ${QuorateError.from(error).message}`);
      process.exitCode = 1;
    }
  }
  return values.json ? JSON.stringify(rows) : formatGrowth(rows);
});

async function grow(
  size: GrowthSize,
  seconds: number,
  rounds: number,
  signal: AbortSignal,
): Promise<GrowthRow> {
  const { keys, nodes, valueBytes } = size;
  say(`bench: ${keys} keys, ${nodes} nodes, ${valueBytes} bytes`);
  const clock = new SystemClock();
  const own = { places: ['disk'], mode: 'BOTH', nodes, echo: false, isKilling: true } as const;
  const phases = planOwn(
    [{ kind: 'closed', inFlight }],
    operationsOf({ ...own, levels: ['QUORUM'], readShare: undefined }),
  );
  const scope: OwnScope = {
    rounds,
    seconds,
    connections: 1,
    path: 'pipelined',
    coordinators: 'all',
    keys,
    distribution: 'uniform',
    valueBytes,
    killNode: false,
    warmUp: { inFlight, durationMs: nodes * warmUpMsPerNode },
  };
  const measured = await withServers(
    clock,
    // Removes this size's listeners from the signal.
    { ...own, valueBytes, say, signal: AbortSignal.any([signal]) },
    async (servers) => {
      const rows = await measureOwn(clock, phases, scope, servers, { signal, say });
      if (signal.aborted) return { rows };
      await servers.own.disk?.killNode();
      const killedMs = clock.monotonicMs();
      await servers.own.disk?.restartNode();
      const startMs = clock.monotonicMs() - killedMs;
      return { rows, startMs, comparison: await compareAll(clock, servers.own.disk, signal) };
    },
  );
  const { rows = [], startMs, comparison } = measured ?? { startMs: undefined };
  return { ...size, results: resultsOf(rows), startMs, comparison };
}

/** Waits until the repair backlog is empty, and measures the elapsed and CPU time. */
async function compareAll(
  clock: Clock,
  cluster: OwnCluster | undefined,
  signal: AbortSignal,
): Promise<GrowthRow['comparison']> {
  const [address = ''] = cluster?.addresses ?? [];
  const client = new NodeClient(address);
  const pids = cluster?.pids() ?? [];
  const cpuMs = () => (usageOf(pids)?.cpuMs ?? 0) / pids.length;
  const [beganMs, cpuBeganMs] = [clock.monotonicMs(), cpuMs()];
  try {
    while (!signal.aborted) {
      const { nodes } = await client.describeCluster();
      const tookMs = clock.monotonicMs() - beganMs;
      if (nodes.every(({ mayLack }) => mayLack === 0)) {
        return { tookMs, cpuMs: cpuMs() - cpuBeganMs };
      }
      await sleep(clock, pollMs);
    }
    return undefined;
  } finally {
    client.close();
  }
}
