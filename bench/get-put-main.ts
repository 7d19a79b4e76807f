/** The command line of `npm run bench`; see {@link help}. */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { type Column, formatErrors, layOut } from '../src/cli/bench/columns.ts';
import { usageError } from '../src/cli/framework/exit-code.ts';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { readZookeeperTarget } from '../src/cli/framework/target.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { consistencyLevels, parseMode } from '../src/model/choices.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { readChoice, readChoices, readIntensities } from './flags.ts';
import { type OwnResult, operationsOf, planOwn, resultsOf } from './get-put-plan.ts';
import { measureOwn, type OwnScope } from './get-put-run.ts';
import { distributions } from './key-choice.ts';
import { paths } from './load-clients.ts';
import { runMain } from './main.ts';
import { discoverNodes } from './running-cluster.ts';
import { places, withServers } from './servers.ts';

const help = `npm run bench -- [options]: measures gets and puts on its own clusters, next to a bare gRPC call

  -s, --server A      measure the running cluster at host:port instead; its benchmark keys are deleted afterwards
  --zookeeper A       find that cluster through ZooKeeper
  --storage A,B       where the clusters keep their data: memory,disk
  --nodes N           how many nodes each cluster has; 4
  --mode MODE         what heals stale copies; BOTH
  --seconds N         how long each phase takes; 2
  --rounds N          how often to measure everything; the result shows medians; 3
  --levels A,B        consistency levels; ONE,QUORUM
  --read-share N      the share of gets in a mixed load, from 0 to 1; without it, gets and puts are measured separately
  --no-echo           leaves out the bare gRPC call
  --kill-node         kills a node half-way through each phase
  --in-flight N,N     how many calls wait for answers on each connection; 1,16,64
  --rate N,N          calls a second, whatever has been answered; 150% means of the throughput with --in-flight just before
  --connections N     how many clients make the load; 1
  --path PATH         unary, or pipelined by the typed client; unary
  --coordinators A    which nodes to call, one or all; one
  --keys N            how many keys to use, spread over the ring; 1000
  --distribution A    how keys are chosen: uniform, or zipf, which favours some of them; uniform
  --value-bytes N     how long the values are; 100
  --json, -o json     print the result as JSON
`;

/** Half of a phase must last well beyond the 2 s after a node was killed. */
const killSecondsMin = 6;
const warmUpMs = 1_000;

const { values } = parseArgs({
  options: {
    server: { type: 'string', short: 's' },
    zookeeper: { type: 'string' },
    output: { type: 'string', short: 'o', default: 'table' },
    storage: { type: 'string', default: 'memory,disk' },
    nodes: { type: 'string', default: '4' },
    mode: { type: 'string', default: 'BOTH' },
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '3' },
    levels: { type: 'string', default: 'ONE,QUORUM' },
    'read-share': { type: 'string' },
    echo: { type: 'boolean' },
    'no-echo': { type: 'boolean', default: false },
    'kill-node': { type: 'boolean', default: false },
    'in-flight': { type: 'string' },
    rate: { type: 'string' },
    connections: { type: 'string', default: '1' },
    path: { type: 'string', default: 'unary' },
    coordinators: { type: 'string', default: 'one' },
    keys: { type: 'string', default: '1000' },
    distribution: { type: 'string', default: 'uniform' },
    'value-bytes': { type: 'string', default: '100' },
    'value-size': { type: 'string' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const columns: readonly Column<OwnResult>[] = [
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

await runMain(values.help ? help : undefined, async (signal) => {
  const killNode = values['kill-node'];
  const seconds = readNumber(values.seconds, '--seconds', killNode ? killSecondsMin : 0.1, 600);
  const output = readChoice(values.output, ['table', 'json', 'raw'], '--output');
  const target = readZookeeperTarget(values.zookeeper) ?? values.server;
  if (killNode && target !== undefined)
    throw usageError(
      '--kill-node applies only to temporary clusters: omit --server and --zookeeper',
    );
  const scope: OwnScope = {
    rounds: readWholeNumber(values.rounds, '--rounds', 1, 20),
    seconds,
    connections: readWholeNumber(values.connections, '--connections', 1, 64),
    path: readChoice(values.path, paths, '--path'),
    coordinators: readChoice(values.coordinators, ['one', 'all'], '--coordinators'),
    keys: readWholeNumber(values.keys, '--keys', 1, 10_000_000),
    distribution: readChoice(values.distribution, distributions, '--distribution'),
    valueBytes: readWholeNumber(
      values['value-size'] ?? values['value-bytes'],
      '--value-bytes',
      0,
      1024 * 1024,
    ),
    killNode,
    warmUp: { inFlight: 64, durationMs: Math.min(1, seconds) * warmUpMs },
  };
  const servers = {
    places: target === undefined ? readChoices(values.storage, places, '--storage') : [],
    mode: parseMode(values.mode),
    nodes: readWholeNumber(values.nodes, '--nodes', 3, 16),
    echo: !values['no-echo'],
  };
  const share = values['read-share'];
  const operations = operationsOf({
    echo: servers.echo,
    places: target === undefined ? servers.places : ['running'],
    levels: readChoices(values.levels, consistencyLevels, '--levels'),
    readShare: share === undefined ? undefined : readNumber(share, '--read-share', 0, 1),
  });
  const { rate, 'in-flight': inFlight } = values;
  const phases = planOwn(readIntensities({ rate, inFlight, path: scope.path }), operations);
  const clock = new SystemClock();
  const { valueBytes } = scope;
  const options = { ...servers, valueBytes, isKilling: killNode, say, signal };
  const running = target === undefined ? undefined : await discoverNodes(clock, target);
  if (running === undefined)
    say(`bench: starting ${servers.nodes} nodes (${servers.places.join(', ')})`);
  const rows = await withServers(clock, options, (started) =>
    measureOwn(clock, phases, { ...scope, running }, started, { signal, say }),
  );
  const results = resultsOf(rows ?? []);
  if (values.json || output === 'json') {
    const measured =
      running === undefined
        ? { server: 'own clusters', storage: servers.places, ...servers }
        : { server: running[0] };
    const machine = { nodeVersion: process.version, processors: availableParallelism() };
    return JSON.stringify({ ...scope, ...measured, ...machine, results });
  }
  const { head, rows: cells } = layOut(columns, results);
  return formatTable(head, cells);
});
