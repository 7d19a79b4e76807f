/** Reads delimited text, such as CSV and TSV. Every value is text. */
import { quote } from '../../../base/quote.ts';
import type { ImportedEntry } from '../../../client/transport/responses.ts';
import { type Chunked, mapChunks } from './chunked.ts';
import { type CsvDialect, escapedNull, unescapeCell } from './csv-dialect.ts';
import type { CsvLayout } from './csv-layout.ts';
import { columnProblem, mayHideRows, type Row, rowsOf } from './csv-rows.ts';
import { expiryFields, readExpiry } from './expiry.ts';
import { type ImportItem, itemOf, newEntry, notUtf8, type ReadContext } from './import-item.ts';

export function readCsv(
  chunks: AsyncIterable<Buffer>,
  layout: CsvLayout,
  dialect: CsvDialect,
  context: ReadContext,
): Chunked<ImportItem> {
  warnOfColumns(layout, context);
  const rows = rowsOf(chunks, layout, dialect === 'quoted' ? {} : { quote: false });
  return mapChunks(rows, (chunk) => readRows(chunk, layout, dialect, context));
}

function* readRows(
  rows: Iterable<Row>,
  layout: CsvLayout,
  dialect: CsvDialect,
  context: ReadContext,
): Iterable<ImportItem> {
  const hasExpiry = layout.names.some((name) => expiryFields.includes(name));
  for (const row of rows) {
    if (row.role === 'title') context.warn('the lines above the header row are ignored');
    if (row.role !== 'data') continue;
    if (mayHideRows(row, layout)) {
      context.warn(
        `a quoted value spans lines that look like rows, the first on line ${row.line} (--format unquoted reads quotes as text)`,
        'spanned rows',
      );
    }
    const decoded = dialect === 'escaped' ? unescapeRow(row, layout) : row;
    yield itemOf(
      row.line,
      typeof decoded === 'string' ? decoded : readRow(decoded, layout, hasExpiry, context),
    );
  }
}

function warnOfColumns(
  { header, names, keyIndex, valueIndex }: CsvLayout,
  { warn }: ReadContext,
): void {
  if (header === undefined) {
    warn(
      'no header row found, so every row is data, imported as text without expiry (--key-column and --value-column name other headers)',
    );
  }
  for (const [index, name] of names.entries()) {
    const isExpiry = expiryFields.includes(name) && names.indexOf(name) === index;
    if (index !== keyIndex && index !== valueIndex && !isExpiry && name !== '')
      warn(`the column ${quote(header?.[index] ?? name)} is ignored`);
  }
}

function unescapeRow(row: Row, { valueIndex }: CsvLayout): Row | string {
  if (row.cells.includes(undefined)) return notUtf8;
  if (row.cells[valueIndex] === escapedNull) return 'its value is NULL';
  const cells = row.cells.map((cell = '') => unescapeCell(cell));
  return cells.includes(undefined) ? 'it has an unknown backslash escape' : { ...row, cells };
}

function readRow(
  row: Row,
  layout: CsvLayout,
  hasExpiry: boolean,
  context: ReadContext,
): ImportedEntry | string {
  const { cells, line } = row;
  const { header, names, keyIndex, valueIndex } = layout;
  const problem = cells.includes(undefined) ? notUtf8 : columnProblem(row, layout);
  if (problem !== undefined) return problem;
  const [key, text = ''] = [cells[keyIndex], cells[valueIndex]];
  if (!key) return 'it has no key';
  if (key === header?.[keyIndex] && text === header[valueIndex]) return 'it repeats the header row';
  if (key !== key.trim() || text !== text.trim()) {
    context.warn(`spaces around keys and values are kept, the first on line ${line}`, 'spaces');
  }
  const expiry = hasExpiry ? readExpiry((name) => cells[names.indexOf(name)], context) : undefined;
  return typeof expiry === 'string' ? expiry : newEntry(key, { kind: 'text', text }, expiry);
}
