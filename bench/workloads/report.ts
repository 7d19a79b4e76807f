/** Turns the samples of the etcd comparison into results and a Markdown page. */
import type { Column } from '../../src/cli/bench/columns.ts';
import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { markdownTable } from '../markdown-table.ts';
import { type Row, ratioTo, type Summary, summarize } from '../measure.ts';
import { summaryColumns, summaryNotes } from '../summary-columns.ts';
import type { Scenario } from './scenarios.ts';
import { type ClientName, type Contender, value, workloads } from './workload.ts';

export interface WorkloadSettings {
  readonly keys: number;
  readonly nodes: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly scenarios: readonly Scenario[];
  readonly etcdNodes: number;
  /** Whether a missing etcd or Go toolchain omits its rows instead of failing the run. */
  readonly skipsMissingTools: boolean;
  readonly tls: boolean;
  /** Environment assignments and node flags of each Quorate cluster of this build. */
  readonly variants: readonly string[];
  /** Directories of other builds. */
  readonly baselines: readonly string[];
}

export interface WorkloadResult extends Scenario, Summary {
  readonly cluster: string;
  /** Median of the per-round throughput ratios to etcd; absent for etcd itself. */
  readonly ratio: number | undefined;
}

export const clientTitles: Readonly<Record<ClientName, string>> = {
  'grpc-go': 'Go: grpc-go for both stores',
  'grpc-go-pipeline': 'Go: Pipeline streams for Quorate, unary calls for etcd',
  node: 'Node.js: typed client and etcd3',
};

/** Summarizes each measured row and compares it with etcd in the same scenario. */
export function workloadResults(
  rows: readonly Row<Scenario & { readonly contender: Pick<Contender, 'name' | 'store'> }>[],
): readonly WorkloadResult[] {
  const etcdRows = rows.filter(({ phase }) => phase.contender.store === 'etcd');
  return rows
    .filter(({ samples }) => samples.length > 0)
    .map((row) => {
      const { client, workload, callers, contender } = row.phase;
      const etcd = etcdRows.find(
        ({ phase }) =>
          phase.client === client && phase.workload === workload && phase.callers === callers,
      );
      const ratio = row === etcd ? undefined : ratioTo(row, etcd);
      return { client, workload, callers, cluster: contender.name, ratio, ...summarize(row) };
    });
}

const columns: readonly Column<WorkloadResult>[] = [
  { head: 'workload', cell: ({ workload }) => workload, isText: true },
  { head: 'callers', cell: ({ callers }) => callers },
  { head: 'cluster', cell: ({ cluster }) => cluster, isText: true },
  { head: '× etcd', cell: ({ ratio }) => ratio, digits: 2 },
  { head: 'CPU µs/op', cell: ({ nodeCpuMicros }) => nodeCpuMicros },
  { head: 'main thread µs/op', cell: ({ mainThreadCpuMicros }) => mainThreadCpuMicros },
  ...summaryColumns,
];

const ratioNote =
  'Each ratio is taken within a round, and the tables show the median of those ratios. A ratio can therefore differ from the quotient of the two medians in the ops/s column.';
const tlsNote =
  'Both stores use mutual TLS for clients and between peers, with the same P-256 certificates. etcd serves HTTP on a separate port, as its documentation recommends.';
const pipelineNote =
  '\n- With Pipeline, all callers share one stream per Quorate node through the `batch` package of `examples/go`. etcd receives one unary call per operation.';
const microbenchmarkNote = `
- As an exception, list, put-one-key and get-one-key call only Quorate's first node and etcd's leader. A list reads up to 1,000 keys with their values. Quorate coalesces concurrent requests for one key, so single-key rows overstate its rate on many keys.
- A cas operation includes its retries. etcd's leader receives its transactions through plain grpc-js.`;
const conditionalNote = `
- create writes a new key with a TTL if it is absent; etcd needs a lease grant and a transaction. increment picks a uniformly random counter, which is absent until its first increment; etcd needs a read and a compare-and-set, and the operation includes its retries.`;

/** Formats one table per client, followed by the method. */
export function formatWorkloads(
  settings: WorkloadSettings,
  results: readonly WorkloadResult[],
): string {
  const { keys, nodes, etcdNodes, rounds, seconds, scenarios } = settings;
  const clients = [...new Set(results.map(({ client }) => client))];
  const hasMicrobenchmarks = scenarios.some(
    ({ workload }) =>
      workloads[workload].operation === 'cas' || workloads[workload].routing === 'coordinator',
  );
  const hasConditionals = scenarios.some(({ workload }) =>
    ['create', 'increment'].includes(workloads[workload].operation),
  );
  const tables = clients.map((name) => {
    const rows = results.filter(({ client }) => client === name);
    return `## ${clientTitles[name]}\n\n${markdownTable(columns, rows)}`;
  });
  return `${ratioNote}

${tables.join('\n\n')}

## Method

- Each cluster has ${nodes} durable nodes${etcdNodes === nodes ? '' : ` (etcd: ${etcdNodes})`} and ${keys === 1 ? 'a single key' : `${formatCount(keys)} keys`} with ${value.length}-byte values. Clients use all nodes.
- Flags and consistency levels are the defaults unless shown. etcd has a larger storage quota and logs only errors.
- ${settings.tls ? tlsNote : 'Neither store uses TLS.'}${clients.includes('grpc-go-pipeline') ? pipelineNote : ''}${hasMicrobenchmarks ? microbenchmarkNote : ''}${hasConditionals ? conditionalNote : ''}
- put and get use uniformly random keys. The YCSB mixes use Zipfian keys (exponent 0.99): A has 50% reads and 50% writes, B 95% reads and 5% writes, and F 50% reads and 50% read-modify-writes (a get, then an unconditional put).
- Each caller waits for its response, and every value read is checked.
- CPU is the time of all server processes per successful operation. The main thread column is the part spent on the main threads of all Quorate nodes together, without workers and background threads.
- Each row is measured for ${rounds} × ${seconds} s. Clusters take turns, in reverse order every second round.
${summaryNotes()}`;
}
