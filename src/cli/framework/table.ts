import Table from 'cli-table3';
import type { OutputFormat } from './flags.ts';
import type { Session } from './session.ts';

/** Aligns rows in columns without borders, so that the output also suits cut and grep. */
export function formatTable(
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  const table = new Table({
    chars: Object.fromEntries(borders.map((name) => [name, ''])),
    style: { 'padding-left': 0, 'padding-right': 2 },
  });
  table.push([...head], ...rows.map((row) => [...row]));
  return table.toString().replace(/ +$/gm, '');
}

/** The parts of a border that would take up a line or a column. */
const borders = [
  'top',
  'top-mid',
  'top-left',
  'top-right',
  'bottom',
  'bottom-mid',
  'bottom-left',
  'bottom-right',
  'left',
  'left-mid',
  'mid',
  'mid-mid',
  'right',
  'right-mid',
  'middle',
] as const;

/** A result in all three output formats. */
export interface Rows {
  /** One JSON document, on one line. */
  readonly json: unknown;
  /** Lines for scripts; by default the rows, with tabs between the columns. */
  readonly raw?: readonly string[];
  readonly head: readonly string[];
  readonly rows: readonly (readonly (string | number)[])[];
}

/** Prints a result in the format chosen with `--output`. */
export function printRows(
  session: Pick<Session, 'print'>,
  format: OutputFormat,
  { json, raw, head, rows }: Rows,
): void {
  switch (format) {
    case 'json':
      return session.print(JSON.stringify(json));
    case 'raw':
      for (const line of raw ?? rows.map((row) => row.join('\t'))) session.print(line);
      return;
    case 'table':
      return session.print(formatTable(head, rows));
  }
}
