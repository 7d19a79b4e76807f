/** The command line of `npm run bench:compare`; see {@link help}. */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { formatCount } from '../src/cli/framework/progress-line.ts';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { compare } from './compare.ts';
import { type ComparePhase, type CompareRatio, ratiosOf, tools } from './compare-plan.ts';
import { readChoices, readNumbers } from './flags.ts';
import { runMain } from './main.ts';
import { type Summary, summarize } from './measure.ts';

const help = `npm run bench:compare -- [options]: compares Quorate with etcd and a bare gRPC server, in one run

  --rounds N       how often to measure everything; the result shows medians; 5
  --seconds N      how long to measure each row; 3
  --in-flight N,N  unary calls in flight on each of 4 connections; 16,64
  --tools A,B      what makes the load: h2load, lists, grpc-js, "typed client",
                   conditional; all
  --nodes N        how many nodes Quorate has; 4
  --workers N      worker processes per node (alias --doors); 0
  --json           print the result as JSON

Uses the "etcd" and "h2load" on the path; if one is missing, its rows say so.
These are microbenchmarks on 1 or 1,000 keys. For realistic loads, use npm run bench:workloads.
`;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    'in-flight': { type: 'string', default: '16,64' },
    tools: { type: 'string', default: tools.join(',') },
    nodes: { type: 'string', default: '4' },
    workers: { type: 'string' },
    doors: { type: 'string', default: '0' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const columns: readonly Column<ComparePhase & Summary>[] = [
  { head: 'load from', cell: ({ tool }) => tool, isText: true },
  { head: 'in flight', cell: ({ inFlight }) => inFlight },
  { head: 'keys', cell: ({ keys }) => (keys === 1 ? 'single key' : keys) },
  { head: 'calls of', cell: ({ subject }) => subject, isText: true },
  { head: 'calls/s', cell: ({ callsPerSecond }) => callsPerSecond },
  { head: 'p50 ms', cell: ({ p50Ms }) => p50Ms, digits: 2 },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms, digits: 2 },
  { head: 'server µs/call', cell: ({ nodeCpuMicros }) => nodeCpuMicros, digits: 1 },
  { head: 'failed', cell: ({ errors, wrong }) => errors + wrong },
  {
    head: 'rounds',
    cell: ({ absent, runs }) => absent ?? runs.map(formatCount).join(' '),
    isText: true,
  },
];

const ratioColumns: readonly Column<CompareRatio>[] = [
  { head: 'load from', cell: ({ tool }) => tool, isText: true },
  { head: 'in flight', cell: ({ inFlight }) => inFlight },
  { head: 'keys', cell: ({ keys }) => (keys === 1 ? 'single key' : keys) },
  { head: 'ratio of', cell: ({ subject }) => subject, isText: true },
  { head: 'to', cell: ({ yardstick }) => yardstick, isText: true },
  { head: 'median', cell: ({ ratio }) => ratio ?? 'not measured', digits: 2 },
];

const notes = `h2load and grpc-js: unary calls on 4 connections, each with this many in flight, to one coordinator of
durable nodes, to the leader of three nodes of etcd on the same disk, or to a bare grpc-js server.
h2load uses a single key, grpc-js 1,000 at random; the typed client has this many calls open in total, over all nodes.
Quorate coalesces concurrent requests for one key, so single-key rows overstate its rate on many keys.
lists: h2load again, each call a page of 1,000 keys with their values, so keys/s are a thousand times as many.
conditional: this many callers write a key if it is unchanged, and again if it is not; with the typed client,
and in transactions of etcd through grpc-js.
Everything runs on this machine, so the load takes its share of the processors.`;

await runMain(values.help ? help : undefined, async (signal) => {
  const rounds = readWholeNumber(values.rounds, '--rounds', 1, 20);
  const seconds = readNumber(values.seconds, '--seconds', 0.1, 60);
  const { etcdVersion, rows: measured } = await compare(new SystemClock(), {
    ...{ rounds, seconds, signal, say },
    inFlights: readNumbers(values['in-flight'], '--in-flight', 256),
    tools: readChoices(values.tools, tools, '--tools'),
    nodes: readWholeNumber(values.nodes, '--nodes', 3, 16),
    workers: readWholeNumber(values.workers ?? values.doors, '--workers', 0, 16),
  });
  const rows = measured.map((row) => ({ ...row.phase, ...summarize(row) }));
  const ratios = ratiosOf(measured);
  const scope = { rounds, seconds, etcdVersion };
  if (values.json) {
    const machine = { nodeVersion: process.version, processors: availableParallelism() };
    return JSON.stringify({ ...scope, ...machine, rows, ratios });
  }
  const [table, ratioTable] = [layOut(columns, rows), layOut(ratioColumns, ratios)];
  return [
    formatTable(table.head, table.rows),
    formatTable(ratioTable.head, ratioTable.rows),
    `etcd ${etcdVersion ?? 'was not found'}, Node ${process.version}\n${notes}`,
  ].join('\n\n');
});
