/** Splits delimited text into rows, in bounded memory. */
import { CsvError, type Options, Parser } from 'csv-parse';
import { asBuffer, decodeText } from '../../../base/bytes.ts';
import { quote } from '../../../base/quote.ts';
import type { Chunked } from './chunked.ts';
import { type CsvLayout, csvOptions } from './csv-layout.ts';
import { tooLong, UnreadableInput } from './import-item.ts';
import { foreignSyntaxAt } from './json-syntax.ts';
import { recordBytesMax } from './lines.ts';

export interface Row {
  readonly line: number;
  /** `undefined` for a cell that is not UTF-8. */
  readonly cells: readonly (string | undefined)[];
  /** `false` for the header and the titles above it. */
  readonly isData: boolean;
}

/** The width of a spreadsheet. The limit keeps a line of delimiters from filling the heap. */
const columnsMax = 16_384;

/**
 * Passes each record to a callback, because a failing stream discards the records that it has
 * buffered. The `onRecord` option would do the same, but builds an info object for every record.
 */
class UnbufferedParser extends Parser {
  readonly #onRecord: (record: readonly Uint8Array[]) => void;

  constructor(options: Options, onRecord: (record: readonly Uint8Array[]) => void) {
    super(options);
    this.#onRecord = onRecord;
  }

  override push(record: readonly Uint8Array[] | null): boolean {
    if (record === null) return super.push(record);
    this.#onRecord(record);
    // The parser builds an error, with its stack, for each row whose width differs from that of its
    // first record, even if it allows that. So every record counts as the first.
    Object.assign(this.info, { records: 0 });
    return true;
  }
}

/** Yields the rows that are not blank. @throws UnreadableInput naming the line. */
export async function* rowsOf(
  chunks: AsyncIterable<Buffer>,
  { delimiter, header, skippedRows, keyIndex, valueIndex }: CsvLayout,
  quoting: Pick<Options, 'quote' | 'relaxQuotes'>,
): Chunked<Row> {
  const rows: Row[] = [];
  let line = 1;
  let count = 0;
  const options = {
    ...csvOptions,
    ...quoting,
    delimiter,
    encoding: null,
    // A header such as "key, value" shows that spaces after the delimiter are padding.
    ltrim: delimiter !== '\t' && [keyIndex, valueIndex].some((at) => header?.[at]?.startsWith(' ')),
    ignore_last_delimiters: columnsMax,
    maxRecordSize: recordBytesMax,
  };
  const parser = new UnbufferedParser(options, (record) => {
    const cells = record.map(decodeText);
    const isData = ++count > skippedRows;
    if (cells.some((cell) => cell?.trim() !== '')) rows.push({ line, cells, isData });
    line++;
    // Line breaks survive the lossy decoding of a cell that is not UTF-8.
    const texts = cells.includes(undefined)
      ? record.map((cell) => asBuffer(cell).toString())
      : cells;
    for (const text of texts) line += countLineBreaks(text);
  });
  parser.on('error', () => undefined).resume();
  function* drain(error: unknown): Iterable<readonly Row[]> {
    yield rows.splice(0);
    if (error) throw new UnreadableInput(`line ${line}: ${describe(error, line)}`);
  }
  for await (const chunk of chunks)
    yield* drain(await new Promise((resolve) => parser.write(chunk, resolve)));
  yield* drain(await new Promise((resolve) => parser.end(resolve)));
}

/** Whether a cell of several lines may result from a stray quote. */
export function mayHideRows({ cells }: Row, { delimiter, keyIndex }: CsvLayout): boolean {
  return cells.some((cell = '') => {
    if (!hasLineBreak(cell)) return false;
    const [first = '', ...later] = cell.split(/[\r\n]+/);
    if (first.endsWith(delimiter)) return false;
    return later.every((line) => line.includes(delimiter) && line.split(delimiter)[keyIndex]);
  });
}

export function hasLineBreak(cell = ''): boolean {
  return cell.includes('\n') || cell.includes('\r');
}

function countLineBreaks(cell = ''): number {
  return hasLineBreak(cell) ? cell.split(/\r\n|\r|\n/).length - 1 : 0;
}

/** Why the cells of a row do not match the columns, if they do not. */
export function columnProblem({ cells }: Row, layout: CsvLayout): string | undefined {
  const { delimiter, columnCount, valueIndex } = layout;
  if (cells.slice(columnCount).some((cell) => cell?.trim())) {
    return `it has too many columns (quote values that contain ${JSON.stringify(delimiter)})`;
  }
  if (valueIndex < cells.length) return undefined;
  return foreignSyntaxAt(cells[0] ?? '') ?? 'it has no value column';
}

function describe(error: unknown, line: number): string {
  const code = error instanceof CsvError ? error.code : undefined;
  const notClosed = 'a quote is not closed (--format unquoted reads quotes as text)';
  if (code === 'CSV_QUOTE_NOT_CLOSED') return notClosed;
  if (code !== 'CSV_MAX_RECORD_SIZE') return quote(String(error));
  // Only a quoted cell spans lines.
  return Object(error).lines > line ? `${notClosed}, or ${tooLong}` : tooLong;
}
