/**
 * Tools disagree on how to write tab- and bar-separated text. Spreadsheets quote cells as in CSV;
 * `jq @tsv`, MySQL and PostgreSQL's COPY use backslash escapes; awk and sqlite3 print cells unchanged.
 * A wrong guess would alter values or merge rows, so the whole input is examined before any of it is
 * imported, and is refused if it fits two dialects that give different results.
 */
import { elementsOf } from './chunked.ts';
import { type CsvLayout, isQuotingOptional } from './csv-layout.ts';
import { columnProblem, rowsOf } from './csv-rows.ts';
import type { ImportInput } from './import-input.ts';
import { UnreadableInput } from './import-item.ts';
import { alteredValue } from './list-output.ts';

export type CsvDialect = 'quoted' | 'unquoted' | 'escaped';

const escapes: ReadonlyMap<string, string> = new Map(
  Object.entries({ '\\': '\\', t: '\t', n: '\n', r: '\r', b: '\b', f: '\f', v: '\v', 0: '\0' }),
);

/** How databases write NULL in the escaped dialect. */
export const escapedNull = '\\N';

/** Decodes a cell of the escaped dialect; `undefined` if it has an unknown escape. */
export function unescapeCell(cell: string): string | undefined {
  if (cell === escapedNull) return '';
  let isValid = true;
  const text = cell.replace(/\\(.?)/gs, (_escape, letter: string) => {
    isValid &&= escapes.has(letter);
    return escapes.get(letter) ?? '';
  });
  return isValid ? text : undefined;
}

/** @throws UnreadableInput if the dialect is ambiguous. */
export async function detectDialect(input: ImportInput, layout: CsvLayout): Promise<CsvDialect> {
  if (!isQuotingOptional(layout.delimiter)) return 'quoted';
  await input.allowRereading();
  const found = await survey(input, layout);
  if (found === undefined) return 'quoted';
  const { fitsColumns, quoteLine, escapeLine } = found;
  const isTabbed = layout.delimiter === '\t';
  if (quoteLine !== undefined) {
    const mayBeQuoted = await fitsQuoted(input, layout);
    if (mayBeQuoted && !fitsColumns) return 'quoted';
    if (mayBeQuoted || !fitsColumns) {
      throw new UnreadableInput(
        `line ${quoteLine}: a quote may enclose a cell or be part of it; use --format ${isTabbed ? 'tsv' : 'csv'} for quoted cells, as spreadsheets write them, or --format unquoted to keep quotes as text`,
      );
    }
  }
  if (escapeLine === undefined || !isTabbed) return 'unquoted';
  const listAdvice = layout.header ? '' : '; to copy keys from Quorate, use list -o json';
  throw new UnreadableInput(
    `line ${escapeLine} may have escapes; use --format escaped to decode backslash escapes, as jq and databases write them, or --format unquoted to keep the text unchanged${listAdvice}`,
  );
}

/** What the input looks like when it is read literally. */
interface Survey {
  readonly fitsColumns: boolean;
  /** The first line that the quoted dialect would read differently. */
  readonly quoteLine: number | undefined;
  /** The first line that may have been escaped. */
  readonly escapeLine: number | undefined;
}

/** @returns `undefined` if the header is quoted, which settles the dialect. */
async function survey(input: ImportInput, layout: CsvLayout): Promise<Survey | undefined> {
  const { header, keyIndex, valueIndex } = layout;
  let [fitsColumns, hasValidEscapes] = [true, true];
  let quoteLine: number | undefined;
  let backslashLine: number | undefined;
  let listLine: number | undefined;
  for await (const row of elementsOf(rowsOf(input.chunks(), layout, { quote: false }))) {
    const { line, role, cells } = row;
    const pair = [cells[keyIndex], cells[valueIndex]];
    if (role === 'header' && pair.every(startsWithQuote)) return undefined;
    if (role !== 'data') continue;
    const text = pair.join('\t');
    fitsColumns &&= columnProblem(row, layout) === undefined;
    hasValidEscapes &&= cells.every((cell = '') => unescapeCell(cell) !== undefined);
    if (cells.some(startsWithQuote)) quoteLine ??= line;
    if (text.includes('\\')) backslashLine ??= line;
    if (alteredValue.test(text)) listLine ??= line;
  }
  const escapeLine = hasValidEscapes ? backslashLine : undefined;
  // `quorate list -o raw` has no header, and escapes control characters but not backslashes.
  return { fitsColumns, quoteLine, escapeLine: header ? escapeLine : (escapeLine ?? listLine) };
}

function startsWithQuote(cell = ''): boolean {
  return /^ *"/.test(cell);
}

/** Whether every row follows RFC 4180 and matches the columns. */
async function fitsQuoted(input: ImportInput, layout: CsvLayout): Promise<boolean> {
  try {
    for await (const row of elementsOf(rowsOf(input.chunks(), layout, { relaxQuotes: false }))) {
      if (row.role === 'data' && columnProblem(row, layout) !== undefined) return false;
    }
    return true;
  } catch (error: unknown) {
    if (error instanceof UnreadableInput) return false;
    throw error;
  }
}
