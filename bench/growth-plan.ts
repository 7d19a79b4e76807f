import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import type { OwnResult } from './get-put-plan.ts';

/** One configuration of the scaling benchmark, which varies one dimension at a time. */
export interface GrowthSize {
  readonly keys: number;
  readonly nodes: number;
  readonly valueBytes: number;
}

/** The baseline configuration. */
const usual: GrowthSize = { keys: 1_000, nodes: 4, valueBytes: 100 };

export function planGrowth(
  keys: readonly number[],
  nodes: readonly number[],
  valueBytes: readonly number[],
): readonly GrowthSize[] {
  return [
    ...keys.map((each) => ({ ...usual, keys: each })),
    ...nodes.map((each) => ({ ...usual, nodes: each })),
    ...valueBytes.map((each) => ({ ...usual, valueBytes: each })),
  ];
}

/** One row for each size: the figures of gets and puts. */
export interface GrowthRow extends GrowthSize {
  readonly results: readonly OwnResult[];
  /** Time from killing a node until it serves again and is connected to its peers. */
  readonly startMs: number | undefined;
  /** Elapsed time and CPU time per node for anti-entropy after the restart. */
  readonly comparison: { readonly tookMs: number; readonly cpuMs: number } | undefined;
}

export function formatGrowth(rows: readonly GrowthRow[]): string {
  const { head, rows: cells } = layOut(columns, rows);
  return formatTable(head, cells);
}

const named = ({ results }: GrowthRow, action: string) =>
  results.find(({ operation }) => operation.startsWith(action));

const columns: readonly Column<GrowthRow>[] = [
  { head: 'keys', cell: ({ keys }) => keys },
  { head: 'nodes', cell: ({ nodes }) => nodes },
  { head: 'value bytes', cell: ({ valueBytes }) => valueBytes },
  { head: 'get calls/s', cell: (row) => named(row, 'get')?.callsPerSecond },
  { head: 'node µs/get', cell: (row) => named(row, 'get')?.nodeCpuMicros, digits: 1 },
  { head: 'put calls/s', cell: (row) => named(row, 'put')?.callsPerSecond },
  { head: 'node µs/put', cell: (row) => named(row, 'put')?.nodeCpuMicros, digits: 1 },
  { head: 'put p99 ms', cell: (row) => named(row, 'put')?.p99Ms },
  { head: 'MiB a node', cell: (row) => named(row, 'put')?.nodeOwnMebibytes },
  { head: 'with files', cell: (row) => named(row, 'put')?.nodeMebibytesMax },
  { head: 'start s', cell: ({ startMs }) => startMs && startMs / 1_000, digits: 1 },
  { head: 'whole s', cell: ({ comparison: of }) => of && of.tookMs / 1_000, digits: 1 },
  { head: 'node s/whole', cell: ({ comparison: of }) => of && of.cpuMs / 1_000, digits: 1 },
  {
    head: 'failed',
    cell: ({ results }) => results.reduce((sum, { errors, wrong }) => sum + errors + wrong, 0),
  },
];
