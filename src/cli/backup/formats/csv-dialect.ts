/**
 * Tools disagree on how to write tab- and bar-separated text. Spreadsheets quote cells as in CSV;
 * `jq @tsv`, MySQL and PostgreSQL's COPY use backslash escapes; awk and sqlite3 print cells unchanged.
 * A wrong guess would alter values or merge rows, so the whole input is examined before any of it is
 * imported. If it fits two dialects that give different results, quotes enclose cells and backslashes
 * are literal, with a warning. Naming the dialect with `--format` avoids this pass, and the copy of a pipe
 * that it needs.
 */
import { elementsOf } from './chunked.ts';
import { type CsvLayout, isQuotingOptional } from './csv-layout.ts';
import { columnProblem, mayHideRows, rowsOf } from './csv-rows.ts';
import type { ImportInput } from './import-input.ts';
import { type ReadContext, UnreadableInput } from './import-item.ts';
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

/**
 * @param isNamed whether the file's extension says that it is CSV or TSV.
 * @throws UnreadableInput if no dialect fits, or the default one is probably wrong.
 */
export async function detectDialect(
  input: ImportInput,
  layout: CsvLayout,
  isNamed: boolean,
  { warn }: ReadContext,
): Promise<CsvDialect> {
  if (!isQuotingOptional(layout.delimiter)) return 'quoted';
  await input.allowRereading();
  const found = await survey(input, layout);
  if (found === undefined) return 'quoted';
  if (await isQuoted(input, layout, found, isNamed, warn)) return 'quoted';
  if (layout.delimiter === '\t') checkEscapes(layout, found, isNamed, warn);
  return 'unquoted';
}

async function isQuoted(
  input: ImportInput,
  layout: CsvLayout,
  { fitsColumns, hasQuotedPair, quoteLine }: Survey,
  isNamed: boolean,
  warn: ReadContext['warn'],
): Promise<boolean> {
  if (quoteLine === undefined) return false;
  const doubt = `line ${quoteLine}: a quote may enclose a cell or be part of it`;
  const advice = `use --format ${layout.delimiter === '\t' ? 'tsv' : 'csv'} for quoted cells, as spreadsheets write them, or --format unquoted to keep quotes as text`;
  const strictFit = await fitQuoted(input, layout, false);
  if (!fitsColumns && strictFit !== 'none') return true;
  // Stray quotes count against quoting only if the rows are valid without it.
  const fit = fitsColumns ? strictFit : await fitQuoted(input, layout, true);
  if (fitsColumns ? fit === 'merges rows' && !isNamed : fit === 'none') {
    throw new UnreadableInput(`${doubt}; ${advice}`);
  }
  const action = fit === 'none' ? 'kept' : 'removed';
  if (hasQuotedPair) warn(`${doubt}; such quotes are ${action} (${advice})`);
  return fit !== 'none';
}

function checkEscapes(
  { header }: CsvLayout,
  { escapeLine, listLine }: Survey,
  isNamed: boolean,
  warn: ReadContext['warn'],
): void {
  const advice =
    'use --format escaped to decode backslash escapes, as jq and databases write them, or --format unquoted to keep the text unchanged';
  // `quorate list -o raw` has no header, and escapes control characters but not backslashes.
  const rawLine = header ? undefined : listLine;
  if (rawLine !== undefined && !isNamed) {
    throw new UnreadableInput(
      `line ${rawLine} may have escapes; ${advice}; to copy keys from Quorate, use list -o json`,
    );
  }
  const line = escapeLine ?? rawLine;
  if (line !== undefined) warn(`line ${line} may have escapes, which are not decoded (${advice})`);
}

/** What the input looks like when it is read literally. */
interface Survey {
  readonly fitsColumns: boolean;
  /** The first line with a cell that starts with a quote. */
  readonly quoteLine: number | undefined;
  /** Whether any such cell is a key or a value. */
  readonly hasQuotedPair: boolean;
  /** The first line with a backslash, if all backslashes are valid escapes. */
  readonly escapeLine: number | undefined;
  /** The first line that `quorate list` may have altered. */
  readonly listLine: number | undefined;
}

/** @returns `undefined` if the header is quoted, which settles the dialect. */
async function survey(input: ImportInput, layout: CsvLayout): Promise<Survey | undefined> {
  const { keyIndex, valueIndex } = layout;
  let [fitsColumns, hasValidEscapes, hasQuotedPair] = [true, true, false];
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
    hasQuotedPair ||= pair.some(startsWithQuote);
    if (cells.some(startsWithQuote)) quoteLine ??= line;
    if (text.includes('\\')) backslashLine ??= line;
    if (alteredValue.test(text)) listLine ??= line;
  }
  const escapeLine = hasValidEscapes ? backslashLine : undefined;
  return { fitsColumns, hasQuotedPair, quoteLine, escapeLine, listLine };
}

function startsWithQuote(cell = ''): boolean {
  return /^ *"/.test(cell);
}

/** Whether every row matches the columns if quotes enclose cells, and if cells then span rows. */
async function fitQuoted(
  input: ImportInput,
  layout: CsvLayout,
  relaxQuotes: boolean,
): Promise<'all' | 'merges rows' | 'none'> {
  let mergesRows = false;
  try {
    for await (const row of elementsOf(rowsOf(input.chunks(), layout, { relaxQuotes }))) {
      if (row.role === 'data' && columnProblem(row, layout) !== undefined) return 'none';
      mergesRows ||= mayHideRows(row, layout);
    }
    return mergesRows ? 'merges rows' : 'all';
  } catch (error: unknown) {
    if (error instanceof UnreadableInput) return 'none';
    throw error;
  }
}
