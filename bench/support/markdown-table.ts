import { type Column, layOut } from '../../src/cli/bench/columns.ts';

/** Formats results as a Markdown table that is also aligned in a terminal. */
export function markdownTable<Result>(
  columns: readonly Column<Result>[],
  results: readonly Result[],
): string {
  const { head, rows } = layOut(columns, results);
  const widths = head.map((_title, index) =>
    Math.max(...[head, ...rows].map((cells) => cells[index]?.length ?? 0)),
  );
  const rule = head.map((title, index) => {
    const isText = columns.some((column) => column.head === title && column.isText);
    return (isText ? '-' : '-:').padStart(widths[index] ?? 0, '-');
  });
  const format = (cell: string, index: number) =>
    cell.replaceAll('|', '\\|').padEnd(widths[index] ?? 0);
  return [head, rule, ...rows].map((cells) => `| ${cells.map(format).join(' | ')} |`).join('\n');
}
