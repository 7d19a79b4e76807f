/** Works out the delimiter and the columns of a CSV or TSV file from its first rows. */
import { type Options, parse } from 'csv-parse/sync';
import { normalizeName } from './expiry.ts';

export interface ColumnOptions {
  readonly keyColumn?: string | undefined;
  readonly valueColumn?: string | undefined;
}

export interface CsvLayout {
  readonly delimiter: string;
  /** The number of rows before the data: a `sep=` line, titles and the header. */
  readonly skippedRows: number;
  /** The header's cells; `undefined` if the file has no header. */
  readonly header: readonly string[] | undefined;
  readonly keyIndex: number;
  readonly valueIndex: number;
}

export const csvOptions = {
  recordDelimiter: ['\r\n', '\n', '\r'],
  relaxColumnCount: true,
  relaxQuotes: true,
} satisfies Options;

const sampledRows = 30;
const keyNames = ['key', 'keys', 'name', 'id', 'setting', 'property', 'variable', 'parameter'];
const valueNames = ['value', 'values', 'val'];

/** Returns `undefined` if the text has neither a known header nor exactly two columns. */
export function findLayout(
  head: string,
  options: ColumnOptions,
  only?: string,
): CsvLayout | undefined {
  const declared = /^"?sep=([^"\r\n])"?[\r\n]/i.exec(head)?.[1];
  const chosen = only ?? declared;
  // Commas are the most likely to occur in values, so tabs and semicolons win a tie.
  const samples = (chosen === undefined ? ['\t', ';', ',', '|'] : [chosen]).map((delimiter) => {
    const sample = { delimiter, to: sampledRows, skipRecordsWithError: true };
    return { delimiter, rows: parse(head, { ...csvOptions, ...sample }) };
  });
  for (const { delimiter, rows } of samples) {
    const columns = findHeader(rows, options);
    if (columns !== undefined) return { delimiter, ...columns };
  }
  if (options.keyColumn !== undefined || options.valueColumn !== undefined) return undefined;
  const skippedRows = declared === undefined ? 0 : 1;
  const [best] = samples
    .map(({ delimiter, rows }) => ({ delimiter, share: shareOfPairs(rows.slice(skippedRows)) }))
    .sort((left, right) => right.share - left.share);
  if (best === undefined || best.share <= 0.5) return undefined;
  return { delimiter: best.delimiter, skippedRows, header: undefined, keyIndex: 0, valueIndex: 1 };
}

function findHeader(
  rows: readonly (readonly string[])[],
  { keyColumn, valueColumn }: ColumnOptions,
): Omit<CsvLayout, 'delimiter'> | undefined {
  for (const [index, header] of rows.entries()) {
    const names = header.map((name) => normalizeName(name.replaceAll('"', '')));
    const find = (wanted: readonly string[]): number | undefined =>
      wanted.map((name) => names.indexOf(normalizeName(name))).find((at) => at !== -1);
    const keyIndex = find(keyColumn === undefined ? keyNames : [keyColumn]);
    const valueIndex = find(valueColumn === undefined ? valueNames : [valueColumn]);
    if (keyIndex === undefined || valueIndex === undefined) continue;
    // Directly below a complete row, this is data that happens to look like a header.
    const above = rows[index - 1];
    if (above?.[keyIndex] && above[valueIndex] && !above[0]?.startsWith('#')) return undefined;
    return { skippedRows: index + 1, header, keyIndex, valueIndex };
  }
  return undefined;
}

function shareOfPairs(rows: readonly (readonly string[])[]): number {
  const filled = rows.filter((row) => row.join('').trim() !== '');
  const pairs = filled.filter((row) => row.length >= 2 && row.slice(2).join('') === '');
  return pairs.length / Math.max(1, filled.length);
}
