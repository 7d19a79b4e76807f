import { availableParallelism, cpus } from 'node:os';
import { type Column, formatErrors } from '../../src/cli/bench/columns.ts';
import { formatCount } from '../../src/cli/framework/progress-line.ts';
import type { Summary } from '../get-put/measure.ts';

/** Throughput, latency, memory and failures. Failure columns appear only if something failed. */
export const summaryColumns: readonly Column<Summary>[] = [
  { head: 'ops/s', cell: ({ callsPerSecond }) => callsPerSecond },
  {
    head: 'range',
    cell: ({ runs }) =>
      runs.length > 1
        ? [Math.min(...runs), Math.max(...runs)].map(formatCount).join('–')
        : undefined,
  },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms, digits: 1 },
  { head: 'process MiB', cell: ({ nodeOwnMebibytes }) => nodeOwnMebibytes },
  { head: 'cluster MiB', cell: ({ clusterOwnMebibytes }) => clusterOwnMebibytes },
  { head: 'errors', cell: ({ errorsByCode }) => formatErrors(errorsByCode), isText: true },
  { head: 'wrong results', cell: ({ wrong }) => wrong || undefined },
];

/** Explains the summary columns and describes the machine, as Markdown list items. */
export function summaryNotes(): string {
  return `- Figures are medians over the rounds and count successful operations. Ratios are quotients of the medians.
- Memory is private resident memory (Linux RssAnon) after a measurement: of the largest server process, and of all server processes including workers.
- Servers and clients share one machine: ${describeMachine()}.`;
}

export function describeMachine(): string {
  return `${availableParallelism()} cores (${cpus()[0]?.model ?? process.arch}), Node.js ${process.version}`;
}
