import { createRequire } from 'node:module';
import type { OutputFormat } from './flags.ts';
import type { Session } from './session.ts';

type Row = readonly (string | number)[];

const columnGap = 2;
/** A longer cell does not widen its column, because every other row would grow by as much. */
const alignedLengthMax = 1_000;

/** Aligns rows in columns without borders, so that the output also suits cut and grep. */
export function formatTable(head: readonly string[], rows: readonly Row[]): string {
  const lines = [head, ...rows].flatMap(linesOf);
  const columns = head.map((_name, column) => alignCells(lines.map((line) => line[column] ?? '')));
  const joinCells = (line: number): string => columns.map((cells) => cells[line]).join('');
  return lines.map((_cells, line) => joinCells(line).trimEnd()).join('\n');
}

/** The cells of each line of a row. A cell with line feeds continues below, in its own column. */
function linesOf(row: Row): readonly (readonly string[])[] {
  const cells = row.map((cell) => String(cell).split('\n'));
  const length = Math.max(...cells.map((lines) => lines.length));
  return Array.from({ length }, (_line, at) => cells.map((lines) => lines[at] ?? ''));
}

function alignCells(cells: readonly string[]): readonly string[] {
  const widths = cells.map((cell) => (cell.length > alignedLengthMax ? undefined : widthOf(cell)));
  const widest = widths.reduce((max: number, width = 0) => Math.max(max, width), 0);
  return cells.map((cell, at) => cell + ' '.repeat(widest - (widths[at] ?? widest) + columnGap));
}

const require = createRequire(import.meta.url);

/** The terminal columns that text occupies. The package is slow to load, and ASCII does not need it. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  return (require('string-width') as typeof import('string-width')).default(text);
}

/** A result in all three output formats. */
export interface Rows {
  /** One JSON document, on one line. */
  readonly json: unknown;
  /** Lines for scripts; by default the rows, with tabs between the columns. */
  readonly raw?: readonly string[];
  readonly head: readonly string[];
  readonly rows: readonly Row[];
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
