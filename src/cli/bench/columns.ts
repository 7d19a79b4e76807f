import { formatCount } from '../framework/progress-line.ts';

/** A column of a benchmark's result. Columns that are empty in every row are left out. */
export interface Column<Result> {
  readonly head: string;
  /** NaN, such as a percentile without samples, is shown as a dash. */
  readonly cell: (result: Result) => string | number | undefined;
  /** Decimal places; 0 by default. */
  readonly digits?: number;
  /** Aligned to the left. */
  readonly isText?: true;
}

/** Makes the cells of a table, with numbers aligned to the right. */
export function layOut<Result>(columns: readonly Column<Result>[], results: readonly Result[]) {
  const shown = columns
    .map((column) => ({
      column,
      cells: results.map((result) => format(column.cell(result), column.digits)),
    }))
    .filter(({ cells }) => results.length === 0 || cells.some((cell) => cell !== ''))
    .map(({ column, cells }) => {
      const width = Math.max(...[column.head, ...cells].map(({ length }) => length));
      return [column.head, ...cells].map((cell) => (column.isText ? cell : cell.padStart(width)));
    });
  const rowAt = (index: number) => shown.map((cells) => cells[index] ?? '');
  return { head: rowAt(0), rows: results.map((_result, index) => rowAt(index + 1)) };
}

function format(cell: string | number | undefined, digits: number | undefined): string {
  if (typeof cell !== 'number') return cell ?? '';
  if (!Number.isFinite(cell)) return '-';
  return digits === undefined ? formatCount(cell) : cell.toFixed(digits);
}

/** Failures by code, the most frequent first: `OVERLOADED 12, READ_TIMEOUT 3`. */
export function formatErrors(errors: Readonly<Record<string, number>>): string {
  return Object.entries(errors)
    .sort(([, one], [, other]) => other - one)
    .map(([code, count]) => `${code} ${formatCount(count)}`)
    .join(', ');
}
