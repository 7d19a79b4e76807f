import { formatTable } from '../../src/cli/framework/table.ts';
import type { Call } from '../simulation/checkers/history.ts';
import { type Operation, operations } from './caller.ts';
import type { TimedCall } from './load.ts';

type Counts = Record<Call['outcome'], number>;

/** The outcomes of each operation, by kind of client. */
export type CallerCounts = Readonly<Record<string, Readonly<Record<Operation, Counts>>>>;

export function callerCountsOf(calls: readonly TimedCall[]): CallerCounts {
  const counts: Record<string, Record<Operation, Counts>> = {};
  for (const { caller, operation, outcome } of calls) {
    counts[caller] ??= Object.fromEntries(
      operations.map((name) => [name, { ok: 0, uncertain: 0, failed: 0 }]),
    ) as Record<Operation, Counts>;
    counts[caller][operation][outcome]++;
  }
  return counts;
}

/** Names each operation that never succeeded through some kind of client. */
export function unreachedOperationsIn(counts: CallerCounts): string[] {
  return Object.entries(counts).flatMap(([caller, row]) =>
    operations.filter((name) => row[name].ok === 0).map((name) => `${name} through the ${caller}`),
  );
}

export function formatCallerCounts(counts: CallerCounts): string {
  const rows = Object.entries(counts).map(([caller, row]) => [
    caller,
    ...operations.map((name) => `${row[name].ok}/${row[name].uncertain}/${row[name].failed}`),
  ]);
  return formatTable(['ok/uncertain/failed', ...operations], rows.sort());
}
