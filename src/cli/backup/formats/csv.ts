/** Reads CSV and TSV as spreadsheets save them. Every value is text. */
import { CsvError, parse } from 'csv-parse';
import { decodeText } from '../../../base/bytes.ts';
import { quote } from '../../../base/quote.ts';
import type { ImportedEntry } from '../../../client/transport/responses.ts';
import { type CsvLayout, csvOptions } from './csv-layout.ts';
import { expiryFields, normalizeName, readExpiry } from './expiry.ts';
import {
  type ImportItem,
  itemOf,
  newEntry,
  notUtf8,
  type ReadContext,
  tooLong,
  UnreadableInput,
} from './import-item.ts';
import { recordBytesMax } from './lines.ts';

interface Row {
  readonly line: number;
  /** `undefined` for a cell that is not UTF-8. */
  readonly cells: readonly (string | undefined)[];
}

/** The width of a spreadsheet. The limit keeps a line of delimiters from filling the heap. */
const columnsMax = 16_384;

export async function* readCsv(
  chunks: AsyncIterable<Buffer>,
  layout: CsvLayout,
  context: ReadContext,
): AsyncIterable<ImportItem> {
  const { header, skippedRows, keyIndex, valueIndex } = layout;
  const names = header?.map(normalizeName) ?? ['key', 'value'];
  if (header === undefined) {
    context.warn(
      'no header row found, so every row is data (--key-column and --value-column name other headers)',
    );
  }
  for (const [index, name] of names.entries()) {
    const isUsed = index === keyIndex || index === valueIndex || expiryFields.includes(name);
    if (!isUsed && name !== '')
      context.warn(`the column ${quote(header?.[index] ?? name)} is ignored`);
  }
  let count = 0;
  for await (const row of rowsOf(chunks, layout)) {
    count++;
    if (row.cells.every((cell) => cell?.trim() === '')) continue;
    if (count < skippedRows) context.warn('the lines above the header row are ignored');
    if (count > skippedRows) yield itemOf(row.line, readRow(row, layout, names, context));
  }
}

function readRow(
  { cells, line }: Row,
  { delimiter, header, keyIndex, valueIndex }: CsvLayout,
  names: readonly string[],
  { nowMs, warn }: ReadContext,
): ImportedEntry | string {
  if (cells.includes(undefined)) return notUtf8;
  if (cells.slice(names.findLastIndex(Boolean) + 1).some((cell) => cell?.trim())) {
    return `it has too many columns (quote values that contain ${JSON.stringify(delimiter)})`;
  }
  const [key, text] = [cells[keyIndex], cells[valueIndex]];
  if (!key) return 'it names no key';
  if (text === undefined) return 'it has no value column';
  if (key === header?.[keyIndex] && text === header[valueIndex]) return 'it repeats the header row';
  if (key !== key.trim() || text !== text.trim()) {
    warn(`spaces around keys and values are kept, the first on line ${line}`, 'spaces');
  }
  const expiry = readExpiry((name) => cells[names.indexOf(name)], nowMs);
  return typeof expiry === 'string' ? expiry : newEntry(key, { kind: 'text', text }, expiry);
}

async function* rowsOf(
  chunks: AsyncIterable<Buffer>,
  { delimiter, header }: CsvLayout,
): AsyncIterable<Row> {
  const rows: Row[] = [];
  let line = 1;
  const parser = parse({
    ...csvOptions,
    delimiter,
    encoding: null,
    // A header such as "key, value" shows that spaces after the delimiter are padding.
    ltrim: delimiter !== '\t' && header?.some((name) => name.startsWith(' ')) === true,
    ignore_last_delimiters: columnsMax,
    maxRecordSize: recordBytesMax,
    // Rows are collected here because a failing stream discards the rows that it has buffered.
    onRecord: (record: readonly (string | Uint8Array)[]) => {
      const cells = record.map((cell) => Buffer.from(cell));
      rows.push({ line, cells: cells.map(decodeText) });
      line += cells.join().split(/\r\n|\r|\n/).length;
      return null;
    },
  });
  parser.on('error', () => undefined).resume();
  function* drain(error: unknown): Iterable<Row> {
    yield* rows.splice(0);
    if (error) throw new UnreadableInput(`line ${line}: ${describe(error)}`);
  }
  for await (const chunk of chunks)
    yield* drain(await new Promise((resolve) => parser.write(chunk, resolve)));
  yield* drain(await new Promise((resolve) => parser.end(resolve)));
}

function describe(error: unknown): string {
  const code = error instanceof CsvError ? error.code : undefined;
  if (code === 'CSV_MAX_RECORD_SIZE') return tooLong;
  return code === 'CSV_QUOTE_NOT_CLOSED' ? 'a quote is not closed' : quote(String(error));
}
