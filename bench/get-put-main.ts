/** The command line of `npm run bench`; see {@link help}. */

import { availableParallelism } from 'node:os';
import { type Column, formatErrors, layOut } from '../src/cli/bench/columns.ts';
import { usageError } from '../src/cli/framework/exit-code.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { readZookeeperTarget } from '../src/cli/framework/target.ts';
import { readChoice } from './framework/flags.ts';
import { runMain } from './framework/main.ts';
import type { GetPutResult } from './get-put/get-put-plan.ts';
import { measureGetPut, startServers } from './get-put/get-put-run.ts';
import { getPutOptions, readSettings } from './get-put/get-put-settings.ts';
import { discoverNodes } from './servers/running-cluster.ts';

const help = `npm run bench -- [options]: measures gets and puts on temporary clusters, and on a gRPC echo server

  -s, --server A      measure the running cluster at host:port instead; its benchmark keys are deleted afterwards
  --zookeeper A       find that cluster through ZooKeeper
  --storage A,B       where the clusters keep their data: memory,disk
  --nodes N           nodes in each cluster; 4
  --mode MODE         repair mode of the clusters; BOTH
  --seconds N         duration of each phase; 2
  --rounds N          measurements per row; the result shows medians; 3
  --levels A,B        consistency levels; ONE,QUORUM
  --read-share N      share of gets in a mixed load, from 0 to 1; without it, gets and puts are measured separately
  --no-echo           do not measure the echo server
  --kill-node         kill a node halfway through each phase
  --in-flight N,N     concurrent calls per connection, in a closed loop; 1,16,64
  --rate N,N          calls per second, in an open loop; 150% is relative to the peak closed-loop throughput
  --connections N     number of clients; 1
  --path PATH         unary, or pipelined by the typed client; unary
  --coordinators A    which nodes to call, one or all; one
  --keys N            number of keys, spread over the ring; 1000
  --distribution A    key popularity: uniform or zipf; uniform
  --value-bytes N     size of each value; 100
  --json, -o json     print the result as JSON
`;

const options = {
  ...getPutOptions,
  server: { type: 'string', short: 's' },
  zookeeper: { type: 'string' },
  output: { type: 'string', short: 'o', default: 'table' },
} as const;

const columns: readonly Column<GetPutResult>[] = [
  { head: 'in flight', cell: ({ inFlight }) => inFlight },
  { head: 'asked/s', cell: ({ perSecondAsked }) => perSecondAsked },
  { head: 'operation', cell: ({ operation }) => operation, isText: true },
  { head: 'calls/s', cell: (result) => result.callsPerSecond },
  { head: 'p50 ms', cell: ({ p50Ms }) => p50Ms, digits: 2 },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms, digits: 2 },
  { head: 'of echo', cell: ({ ratioToEcho }) => ratioToEcho, digits: 2 },
  {
    head: 'p99 of echo',
    // Closed-loop latencies suffer from coordinated omission, so they are not compared.
    cell: (result) => (result.inFlight === undefined ? result.p99RatioToEcho : undefined),
    digits: 2,
  },
  { head: 'of closed', cell: ({ ratioToClosed }) => ratioToClosed, digits: 2 },
  { head: 'of memory', cell: ({ ratioToMemory }) => ratioToMemory, digits: 2 },
  { head: 'node µs/call', cell: ({ nodeCpuMicros }) => nodeCpuMicros },
  { head: 'client µs/call', cell: ({ clientCpuMicros }) => clientCpuMicros },
  { head: 'node MiB', cell: ({ nodeMebibytesMax }) => nodeMebibytesMax },
  { head: 'errors', cell: ({ errors }) => errors },
  { head: 'refused p99', cell: ({ refusalP99Ms }) => refusalP99Ms, digits: 2 },
  { head: 'by code', cell: ({ errorsByCode }) => formatErrors(errorsByCode), isText: true },
  { head: 'wrong', cell: ({ wrong }) => wrong || undefined },
  { head: 'unsent', cell: ({ unsent }) => unsent || undefined },
  { head: 'before kill', cell: ({ kill }) => kill?.perSecondBefore },
  { head: 'lowest', cell: ({ kill }) => kill?.perSecondLowest },
  { head: '90 % after ms', cell: ({ kill }) => kill && (kill.recoveredAfterMs ?? Number.NaN) },
  { head: 'p99 before', cell: ({ kill }) => kill?.p99MsBefore, digits: 2 },
  { head: 'p99 after', cell: ({ kill }) => kill?.p99MsAfter, digits: 2 },
];

await runMain(help, options, async (values, scope) => {
  const output = readChoice(values.output, ['table', 'json', 'raw'], '--output');
  const target = readZookeeperTarget(values.zookeeper) ?? values.server;
  if (values['kill-node'] && target !== undefined) {
    throw usageError(
      '--kill-node applies only to temporary clusters: omit --server and --zookeeper',
    );
  }
  const settings = readSettings(values, target !== undefined);
  const running = target === undefined ? undefined : await discoverNodes(scope.clock, target);
  const servers = await startServers(scope, settings);
  const results = await measureGetPut(scope, settings, { ...servers, running });
  if (values.json || output === 'json') {
    const { load, storage, mode, nodes, echo } = settings;
    const measured =
      running === undefined
        ? { server: 'own clusters', storage, places: storage, mode, nodes, echo }
        : { server: running[0] };
    const machine = { nodeVersion: process.version, processors: availableParallelism() };
    return JSON.stringify({ ...load, ...measured, ...machine, results });
  }
  const { head, rows } = layOut(columns, results);
  return formatTable(head, rows);
});
