/** Turns the samples of the etcd comparison into results and one Markdown table. */
import { type Column, formatErrors } from '../../src/cli/bench/columns.ts';
import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { describeMachine } from '../support/machine.ts';
import { markdownTable } from '../support/markdown-table.ts';
import {
  formatRatioRange,
  type RatioRange,
  type Row,
  ratioRange,
  ratioTo,
  type Summary,
  summarize,
} from '../support/measure.ts';
import type { Contender } from './driver.ts';
import type { Scenario } from './scenarios.ts';
import { workloads } from './workload.ts';

export interface WorkloadSettings {
  readonly keys: number;
  readonly nodes: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly scenarios: readonly Scenario[];
  readonly tls: boolean;
  /** The delay between the clients and the one node that they call; 0 for all nodes without a delay. */
  readonly roundTripMs: number;
  /** Environment assignments and node flags of each Quorate cluster of this build. */
  readonly variants: readonly string[];
  /** Directories of other builds. */
  readonly baselines: readonly string[];
}

export interface WorkloadResult extends Scenario, Summary {
  readonly cluster: string;
  /** Median throughput and CPU per call, divided by etcd's; absent for etcd. */
  readonly ratio: number | undefined;
  readonly cpuRatio: number | undefined;
  readonly ratioRange: RatioRange | undefined;
}

/** The results of all clusters in one scenario. */
type Line = readonly [WorkloadResult, ...WorkloadResult[]];

/** Summarizes each cluster's samples of one scenario, and compares them with etcd's. */
export function workloadResults(
  scenario: Scenario,
  rows: readonly Row<Pick<Contender, 'name' | 'store'>>[],
): readonly WorkloadResult[] {
  const etcd = rows.find(({ phase }) => phase.store === 'etcd');
  return rows
    .filter(({ samples }) => samples.length > 0)
    .map((row) => ({
      ...scenario,
      cluster: row.phase.name,
      ratio: row === etcd ? undefined : ratioTo(row, etcd),
      cpuRatio: row === etcd ? undefined : ratioTo(row, etcd, 'nodeCpuMicros'),
      ratioRange: row === etcd ? undefined : ratioRange(row, etcd),
      ...summarize(row),
    }));
}

export function titleOf({ workload, client }: Scenario): string {
  const suffix = { 'grpc-go': '', 'grpc-go-pipeline': ', `Pipeline`', node: ', typed client' };
  return workloads[workload].title + suffix[client];
}

/** Formats a table with a row per scenario, followed by the conditions, memory and failures. */
export function formatWorkloads(
  { keys, nodes, rounds, seconds, scenarios, tls, roundTripMs }: WorkloadSettings,
  results: readonly WorkloadResult[],
): string {
  const lines = scenarios.flatMap(({ client, workload, callers }): Line[] => {
    const [first, ...others] = results.filter(
      (row) => row.client === client && row.workload === workload && row.callers === callers,
    );
    return first === undefined ? [] : [[first, ...others]];
  });
  const clusters = [...new Set(results.map(({ cluster }) => cluster))];
  const perCluster = (unit: string, cell: (result: WorkloadResult) => string | undefined) =>
    clusters.map((cluster, index) => ({
      head: index === 0 ? `${unit}: ${cluster}` : cluster,
      cell: (line: Line) => line.filter((row) => row.cluster === cluster).map(cell)[0],
    }));
  const columns: readonly Column<Line>[] = [
    { head: 'Workload', cell: ([first]) => titleOf(first), isText: true },
    { head: 'Callers', cell: ([first]) => first.callers },
    ...perCluster('Calls/s', (row) => withRatio(row.callsPerSecond, row.ratio)),
    ...perCluster('Range', (row) => formatRatioRange(row.ratioRange)),
    ...perCluster('CPU µs', (row) => withRatio(row.nodeCpuMicros, row.cpuRatio)),
    ...perCluster('p99 ms', (row) => withRatio(row.p99Ms)),
  ];
  const notes = [
    `Medians of ${rounds} × ${seconds} s. Parentheses hold the figure divided by etcd's. The range is that of the throughput ratios in single rounds.`,
    `${nodes} nodes per cluster, ${formatCount(keys)} keys, ${tls ? 'mutual' : 'no'} TLS; ${describeMachine()}.`,
    ...(roundTripMs > 0 ? [`Clients call one node, with a round trip of ${roundTripMs} ms.`] : []),
    ...clusters.flatMap((name) => memoryNote(results.filter(({ cluster }) => cluster === name))),
    ...results.flatMap(failureNote),
  ];
  return `${markdownTable(columns, lines)}\n\n${notes.map((note) => `- ${note}`).join('\n')}`;
}

function withRatio(figure: number | undefined, ratio?: number): string {
  if (figure === undefined || !Number.isFinite(figure)) return '-';
  const suffix = ratio !== undefined && Number.isFinite(ratio) ? ` (${ratio.toFixed(2)})` : '';
  return formatCount(figure) + suffix;
}

function memoryNote(results: readonly WorkloadResult[]): readonly string[] {
  const sizes = results.flatMap(({ nodeOwnMebibytes }) => nodeOwnMebibytes ?? []);
  const [first] = results;
  if (first === undefined || sizes.length === 0) return [];
  const total = Math.max(...results.map(({ clusterOwnMebibytes }) => clusterOwnMebibytes ?? 0));
  const range = [Math.min(...sizes), Math.max(...sizes)].map(formatCount).join(' to ');
  return [`${first.cluster}: ${range} MiB per process, at most ${formatCount(total)} in total.`];
}

function failureNote(result: WorkloadResult): readonly string[] {
  const { cluster, callers, errorsByCode, wrong } = result;
  const counts = formatErrors({ ...errorsByCode, ...(wrong > 0 && { 'wrong results': wrong }) });
  if (counts === '') return [];
  return [`Failed calls of ${cluster} in "${titleOf(result)}", ${callers} in flight: ${counts}.`];
}
