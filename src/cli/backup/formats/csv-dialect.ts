/**
 * Tools disagree on how to write tab- and bar-separated text. Spreadsheets quote cells as in CSV;
 * `jq @tsv`, MySQL and PostgreSQL's COPY use backslash escapes; awk and sqlite3 print cells unchanged.
 * A wrong guess would alter values or merge rows, so the whole input is examined, and refused if it
 * fits two dialects that give different results.
 */
import type { Options } from 'csv-parse';
import { type CsvLayout, isQuotingOptional } from './csv-layout.ts';
import { columnProblem, hasLineBreak, mayHideRows, type Row, rowsOf } from './csv-rows.ts';
import type { ImportFormat } from './import-flags.ts';
import type { ImportInput } from './import-input.ts';
import { UnreadableInput } from './import-item.ts';
import { alteredValue } from './list-output.ts';

export type CsvDialect = 'quoted' | 'unquoted' | 'escaped';

const escapes: ReadonlyMap<string, string> = new Map(
  Object.entries({
    '\\': '\\',
    "'": "'",
    t: '\t',
    n: '\n',
    r: '\r',
    b: '\b',
    f: '\f',
    v: '\v',
    0: '\0',
  }),
);

/** How databases write NULL in the escaped dialect. */
export const escapedNull = '\\N';

/** Decodes a cell of the escaped dialect; `undefined` if it has an unknown escape. */
export function unescapeCell(cell: string): string | undefined {
  if (cell === escapedNull) return '';
  let isValid = true;
  const decode = (_escape: string, letter: string): string => {
    isValid &&= escapes.has(letter);
    return escapes.get(letter) ?? '';
  };
  // `replace` collects all matches before it calls back, so it gets a thousand escapes at a time.
  const text = cell.replace(/(?:\\.?[^\\]*){1,1000}/gs, (part) => part.replace(/\\(.?)/gs, decode));
  return isValid ? text : undefined;
}

const strict = { relaxQuotes: false };
const literal = { quote: false };

/**
 * @param format the format that the user named, if any.
 * @throws UnreadableInput unless exactly one reading fits.
 */
export async function chooseDialect(
  input: ImportInput,
  layout: CsvLayout,
  format: ImportFormat | undefined,
): Promise<CsvDialect> {
  if (format === 'unquoted' || format === 'escaped') return format;
  if (format === undefined && isQuotingOptional(layout.delimiter)) {
    const plain = await survey(input, layout, literal);
    if (!plain.startsQuoted) return detectDialect(input, layout, plain);
  }
  if (!(await hasQuote(input))) return 'quoted';
  const valid = await survey(input, layout, strict);
  const { strayLine, mergedLine } = valid.isReadable ? valid : await survey(input, layout, {});
  if (!valid.isReadable && strayLine !== undefined) {
    throw new UnreadableInput(
      `line ${strayLine}: a quote inside a cell is not doubled, or is escaped with a backslash; write it as "" in a quoted cell, or use --format unquoted to keep quotes and backslashes as text`,
    );
  }
  if (format === undefined && mergedLine && (await survey(input, layout, literal)).fits)
    throw ambiguousQuote(mergedLine, layout);
  return 'quoted';
}

async function detectDialect(
  input: ImportInput,
  layout: CsvLayout,
  plain: Survey,
): Promise<CsvDialect> {
  if (await isQuoted(input, layout, plain)) return 'quoted';
  const line = plain.escapeLine ?? (mayBeRawList(layout) ? plain.listLine : undefined);
  if (line === undefined) return 'unquoted';
  throw new UnreadableInput(
    `line ${line} may have escapes; use --format escaped${layout.delimiter === '\t' ? '' : ' with --delimiter'} to decode them, as jq and databases write them, or --format unquoted to keep the text unchanged; to copy keys from Quorate, use list -o json`,
  );
}

/** `quorate list -o raw` has no header. It escapes control characters, but not backslashes or quotes. */
function mayBeRawList({ header, delimiter }: CsvLayout): boolean {
  return !header && delimiter === '\t';
}

async function isQuoted(input: ImportInput, layout: CsvLayout, plain: Survey): Promise<boolean> {
  if (plain.quoteLine === undefined) return false;
  const { fits, mergedLine } = await survey(input, layout, strict);
  const showsQuoting = plain.hasDoubledQuote && !mergedLine && !mayBeRawList(layout);
  if (fits && (!plain.fits || showsQuoting)) return true;
  if (fits && !plain.hasQuotedPair && !mergedLine) return false;
  if (!fits && plain.fits && !plain.hasQuotedPair) {
    // A writer may quote only the cells that span lines, and leave other quotes as they are.
    const relaxed = await survey(input, layout, {});
    if (!relaxed.fits || !relaxed.hasLineBreak) return false;
  }
  throw ambiguousQuote(plain.quoteLine, layout);
}

function ambiguousQuote(line: number, { delimiter }: CsvLayout): UnreadableInput {
  return new UnreadableInput(
    `line ${line}: a quote may enclose a cell or be part of it; use --format ${delimiter === '\t' ? 'tsv' : 'csv'} for quoted cells, as spreadsheets write them, or --format unquoted to keep quotes as text`,
  );
}

async function hasQuote(input: ImportInput): Promise<boolean> {
  for await (const chunk of input.chunks()) if (chunk.includes('"')) return true;
  return false;
}

async function survey(
  input: ImportInput,
  layout: CsvLayout,
  quoting: Pick<Options, 'quote' | 'relaxQuotes'>,
): Promise<Survey> {
  const found = new Survey();
  try {
    for await (const rows of rowsOf(input.chunks(), layout, quoting))
      for (const row of rows) found.add(row, layout);
  } catch (error: unknown) {
    if (!(error instanceof UnreadableInput)) throw error;
    found.isReadable = found.fits = false;
  }
  return found;
}

/** What the input looks like under one kind of quoting. Each line is the first of its kind. */
class Survey {
  isReadable = true;
  /** Whether every row has a key and matches the columns. */
  fits = true;
  /** Whether the first key and value, or their headers, are both in quotes. */
  startsQuoted: boolean | undefined;
  /** Whether a key or a value starts with a quote. */
  hasQuotedPair = false;
  /** Whether a quoted key or value has `""` inside, as a writer of quoted cells produces. */
  hasDoubledQuote = false;
  /** Whether a cell spans lines. */
  hasLineBreak = false;
  /** A cell that starts with a quote. */
  quoteLine: number | undefined;
  /** A cell that starts with a quote, or has a backslash before each of its quotes. */
  strayLine: number | undefined;
  /** A cell that spans lines that look like rows. */
  mergedLine: number | undefined;
  /** A key or value that `quorate list` may have altered. */
  listLine: number | undefined;
  /** A key or value that may have escapes. */
  escapeLine: number | undefined;

  add(row: Row, layout: CsvLayout): void {
    const { line, cells } = row;
    const pair = [cells[layout.keyIndex] ?? '', cells[layout.valueIndex] ?? ''];
    if (pair.every(Boolean)) this.startsQuoted ??= pair.every((cell) => /^"[^"]+"$/.test(cell));
    if (!row.isData) return;
    this.fits &&= pair[0] !== '' && columnProblem(row, layout) === undefined;
    this.hasQuotedPair ||= pair.some(startsWithQuote);
    this.hasDoubledQuote ||= pair.some(
      (cell) => cell[0] === '"' && cell.slice(1, -1).includes('""'),
    );
    this.hasLineBreak ||= cells.some(hasLineBreak);
    if (cells.some(startsWithQuote)) this.quoteLine ??= line;
    if (cells.some(hasStrayQuote)) this.strayLine ??= line;
    if (mayHideRows(row, layout)) this.mergedLine ??= line;
    if (alteredValue.test(pair.join('\t'))) this.listLine ??= line;
    if (pair.some(mayHaveEscape)) this.escapeLine ??= line;
  }
}

/** Whether a cell has backslashes, and each is valid. MySQL puts one before a line break. */
function mayHaveEscape(cell: string): boolean {
  if (!cell.includes('\\')) return false;
  return (unescapeCell(cell) ?? unescapeCell(`${cell}n`)) !== undefined;
}

function startsWithQuote(cell = ''): boolean {
  return /^ *"/.test(cell);
}

function hasStrayQuote(cell = ''): boolean {
  return cell.startsWith('"') || (cell.includes('\\"') && !/[^\\]"/.test(cell));
}
