/** The command line of `npm run bench:hot-key`; see {@link help}. */
import type { Column } from '../src/cli/bench/columns.ts';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { say } from '../src/cli/framework/terminal.ts';
import type { QuorateClient } from '../src/client/index.ts';
import { readNumbers } from './framework/flags.ts';
import { runMain } from './framework/main.ts';
import { markdownTable } from './framework/markdown-table.ts';
import { medianOf } from './framework/median.ts';
import type { RunScope } from './framework/run-scope.ts';
import { summaryColumns, summaryNotes } from './framework/summary-columns.ts';
import { measure, type Row, ratioTo, type Summary, summarize } from './get-put/measure.ts';
import { loadHotKey } from './scenarios/hot-key-load.ts';
import { startCluster, thisBuild } from './servers/cluster.ts';
import { connectClient } from './stores/typed-client.ts';

const help = `npm run bench:hot-key -- [options]: increments a single key on three durable nodes

  --baseline DIR     also measure this built checkout, with its own typed client
  --variant="FLAGS"  also measure this build with these node flags; repeatable
  --callers N,N      concurrent callers; the highest rate is the cluster's peak; 4,256
  --seconds N        length of each closed loop; 3
  --rounds N         measurements per row; 1
  --json             print the result as JSON

After the closed loops, an open loop offers three times the peak for four times --seconds.
A round takes about 30 seconds per cluster.
`;

const overloadFactor = 3;
/** The open loop must outlast the request timeout to reach a steady state. */
const openLoopDurationFactor = 4;

interface Settings {
  readonly builds: readonly { name: string; directory: string; flags: string }[];
  readonly callers: readonly number[];
  readonly seconds: number;
  readonly rounds: number;
}

interface MeasuredCluster {
  readonly name: string;
  readonly client: QuorateClient;
  readonly pids: () => readonly number[];
}

interface Phase {
  readonly cluster: MeasuredCluster;
  /** Absent for the open loop. */
  readonly callers: number | undefined;
}

interface Result extends Summary {
  readonly cluster: string;
  readonly load: string;
  readonly ratio: number | undefined;
  readonly percentOfPeak: number | undefined;
}

const columns: readonly Column<Result>[] = [
  { head: 'load on a single key', cell: ({ load }) => load, isText: true },
  { head: 'cluster', cell: ({ cluster }) => cluster, isText: true },
  { head: '× baseline', cell: ({ ratio }) => ratio, digits: 2 },
  { head: '% of peak', cell: ({ percentOfPeak }) => percentOfPeak },
  { head: 'offered/s', cell: ({ perSecondAsked }) => perSecondAsked },
  ...summaryColumns,
  { head: 'unsent', cell: ({ unsent }) => unsent || undefined },
];

function loadName({ callers }: Phase): string {
  return callers === undefined ? `open loop, ${overloadFactor} × peak` : `${callers} in flight`;
}

async function run(scope: RunScope, settings: Settings): Promise<readonly Row<Phase>[]> {
  const durationMs = settings.seconds * 1_000;
  const clusters: MeasuredCluster[] = [];
  let counters = 0;
  const newCounter = (client: QuorateClient) => {
    const key = `counter:${counters++}`;
    return () => client.increment(key);
  };
  for (const { name, directory: build, flags } of settings.builds) {
    say(`bench: starting and warming up ${name}`);
    const cluster = await startCluster(scope, { build, flags, nodes: 3 });
    const client = await connectClient(scope, cluster, { build });
    await loadHotKey(scope, newCounter(client), { kind: 'closed', inFlight: 16, durationMs });
    clusters.push({ name, client, pids: () => cluster.pids() });
  }
  const phases = [...settings.callers, undefined].flatMap((callers) =>
    clusters.map((cluster) => ({ cluster, callers })),
  );
  return measure<Phase>(phases, {
    ...{ rounds: settings.rounds, signal: scope.signal, say },
    describe: (phase) => `${phase.cluster.name}, ${loadName(phase)}`,
    pidsOf: ({ cluster }) => cluster.pids(),
    load: ({ cluster, callers }, earlier) => {
      const increment = newCounter(cluster.client);
      if (callers !== undefined) {
        return loadHotKey(scope, increment, { kind: 'closed', inFlight: callers, durationMs });
      }
      const closedLoops = [...earlier].filter(([phase]) => phase.cluster === cluster);
      const perSecond =
        overloadFactor * Math.max(...closedLoops.map(([, sample]) => sample.callsPerSecond));
      return loadHotKey(scope, increment, {
        kind: 'open',
        perSecond,
        durationMs: openLoopDurationFactor * durationMs,
      });
    },
  });
}

function resultOf(row: Row<Phase>, rows: readonly Row<Phase>[]): Result {
  const baseline = rows.find(
    ({ phase }) => phase.cluster.name === 'baseline' && phase.callers === row.phase.callers,
  );
  const percentages = row.samples.map(
    ({ callsPerSecond, perSecondAsked }) =>
      perSecondAsked && (100 * overloadFactor * callsPerSecond) / perSecondAsked,
  );
  return {
    cluster: row.phase.cluster.name,
    load: loadName(row.phase),
    ratio: row === baseline ? undefined : ratioTo(row, baseline),
    percentOfPeak: medianOf(percentages),
    ...summarize(row),
  };
}

const options = {
  baseline: { type: 'string' },
  variant: { type: 'string', multiple: true },
  callers: { type: 'string', default: '4,256' },
  seconds: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '1' },
  json: { type: 'boolean' },
} as const;

await runMain(help, options, async (values, scope) => {
  const { baseline, variant = [] } = values;
  const settings: Settings = {
    builds: [
      ...(baseline === undefined ? [] : [{ name: 'baseline', directory: baseline, flags: '' }]),
      ...['', ...variant].map((flags) => ({
        name: `this build ${flags}`.trim(),
        directory: thisBuild,
        flags,
      })),
    ],
    callers: readNumbers(values.callers, '--callers', 4_096),
    seconds: readNumber(values.seconds, '--seconds', 0.1, 30),
    rounds: readWholeNumber(values.rounds, '--rounds', 1, 20),
  };
  const rows = await run(scope, settings);
  const results = rows.map((row) => resultOf(row, rows));
  if (results.some(({ wrong }) => wrong > 0)) process.exitCode = 1;
  if (values.json) return JSON.stringify({ ...settings, results });
  return `${markdownTable(columns, results)}

- Open-loop throughput covers the second half of the load, and latency counts from when a request was due. Unsent requests mean that the client could not offer the full rate; their waits count towards p99.
${summaryNotes()}`;
});
