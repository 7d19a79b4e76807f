/**
 * The console's grammar: where a command ends, and what its words are. Pure.
 *
 * A command ends with its line, unless a quote or bracket at the start of a word is still open.
 * Brackets are counted before their content is parsed, so JSON with a mistake remains one command,
 * and none of its lines can run alone.
 */
import { valueBytesMax } from '../../base/limits.ts';
import { quote as quoteInput } from '../../base/quote.ts';
import { hasTooManyElements } from '../../model/json-weight.ts';
import type { Word } from '../framework/command.ts';
import { usageError } from '../framework/exit-code.ts';

/** Indented JSON, escapes and hexadecimal can be much longer than the value that they encode. */
export const commandLengthMax = 16 * valueBytesMax;
/** A short line takes several times its length in memory, so lines are joined as they arrive. */
const linesPerBlock = 1_024;
/** Bounds memory: a short word takes many times its length. */
const wordsMax = 150_000;

/** The unclosed quote character, or the number of unclosed brackets. 0 means that nothing is open. */
type OpenValue = string | number;

/** The position at which a scan stopped, and what remains open there. */
type Scan = { readonly end: number; readonly open: OpenValue };

/** Collects the lines of one command at a time. */
export class CommandReader {
  /** The length of the collected lines. Once it exceeds the limit, later lines are dropped. */
  length = 0;
  readonly #blocks: string[] = [];
  readonly #lines: string[] = [];
  #open: OpenValue = 0;

  /** Whether the command would continue after the collected lines and these ones. */
  isOpen(nextLines: readonly string[] = []): boolean {
    return nextLines.reduce(scanLine, this.#open) !== 0;
  }

  add(line: string): void {
    this.#open = scanLine(this.#open, line);
    if (this.length > commandLengthMax) return;
    this.length += line.length + (this.length === 0 ? 0 : 1);
    if (this.#lines.push(line) < linesPerBlock) return;
    this.#blocks.push(this.#lines.splice(0).join('\n'));
  }

  /** Returns the collected lines, and starts a new command. */
  take(): string {
    this.#open = 0;
    this.length = 0;
    return [...this.#blocks.splice(0), ...this.#lines.splice(0)].join('\n');
  }
}

/** Whether a line is blank or a comment. */
export function isIgnored(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

function scanLine(before: OpenValue, line: string): OpenValue {
  if (before === 0 && isIgnored(line)) return 0;
  let { end, open } = scanValue(line, 0, before);
  for (const { 0: opener, index } of line.matchAll(/(?<!\S)["'{[]/g)) {
    if (index < end) continue;
    ({ end, open } = scanValue(line, index + 1, '{['.includes(opener) ? 1 : opener));
  }
  return open;
}

function scanValue(line: string, start: number, open: OpenValue): Scan {
  if (typeof open === 'number') return scanBrackets(line, start, open);
  for (let end = quoteEnd(line, start, open); end !== undefined; end = quoteEnd(line, end, open)) {
    // A quote before a letter or digit, as in `'it's`, is a mistake within the value, not its end.
    if (!/[\p{L}\d]/u.test(line[end] ?? '')) return { end, open: 0 };
  }
  return { end: line.length, open };
}

/** Scans until this many brackets are closed, ignoring those in JSON strings. */
function scanBrackets(text: string, start: number, depth: number): Scan {
  let [end, open] = [start, depth];
  while (open > 0 && end < text.length) {
    const character = text[end++];
    if (character === '"') end = quoteEnd(text, end, '"') ?? text.length;
    else if (character === '{' || character === '[') open++;
    else if (character === '}' || character === ']') open--;
  }
  return { end, open };
}

/** The position after the next unescaped quote, if there is one. */
function quoteEnd(text: string, start: number, quote: string): number | undefined {
  for (let at = start; at < text.length; at++) {
    if (text[at] === quote) return at + 1;
    if (text[at] === '\\' && quote === '"') at++;
  }
  return undefined;
}

/**
 * Splits a console command into words. Words end at white space unless they are quoted. Double
 * quotes understand the escapes \n, \t, \r, \" and \\; single quotes take everything literally. A
 * JSON object or array is one word, without quotes.
 *
 * @throws QuorateError CONFIGURATION if a quote or bracket is not closed, brackets hold several words
 *   that are not JSON, or text would probably be read differently than it was meant.
 */
export function splitWords(line: string): readonly Word[] {
  const words: Word[] = [];
  for (let at = find(/\S/g, line, 0); at < line.length; at = find(/\S/g, line, at)) {
    const isQuoted = line[at] === '"' || line[at] === "'";
    const { text, end } = isQuoted ? readQuoted(line, at) : readUnquoted(line, at);
    if (words.push({ text, isQuoted }) > wordsMax)
      throw usageError(`the command has more than ${wordsMax} words: quote text with spaces`);
    at = end;
  }
  if (words.at(-1)?.text === '\\' && !words.at(-1)?.isQuoted)
    throw usageError('a backslash does not continue a command: put it on one line');
  return words;
}

/** A word's text, and the position after the word. */
type ReadWord = { readonly text: string; readonly end: number };

function readUnquoted(line: string, start: number): ReadWord {
  const brackets = scanBrackets(
    line,
    start + 1,
    line[start] === '{' || line[start] === '[' ? 1 : 0,
  );
  if (brackets.open !== 0)
    throw usageError('a bracket is not closed: complete the JSON, or put the text in quotes');
  const end = find(/\s/g, line, brackets.end);
  const text = line.slice(start, end);
  // Only the start of a word opens quotes, so those of `--prefix="a"` would be part of the value.
  const [, flag] = /^(--?[a-z][\w-]*)=["']/i.exec(text) ?? [];
  if (flag) throw usageError(`put a space instead of = between ${flag} and a quote`);
  try {
    // A value with too many elements could exhaust the heap here, and is too large to store anyway.
    if (/\s/.test(text) && !hasTooManyElements(Buffer.from(text))) JSON.parse(text);
  } catch (error: unknown) {
    const reason = (error as SyntaxError).message;
    throw usageError(`the value is not JSON (${reason}): correct it, or put it in quotes as text`);
  }
  return { text, end };
}

function readQuoted(line: string, start: number): ReadWord {
  const quote = line[start] ?? '';
  const end = quoteEnd(line, start + 1, quote);
  if (end === undefined) throw usageError(`a quote is not closed: add ${quote} at the end`);
  const following = line.slice(end, find(/\s/g, line, end));
  if (following !== '') {
    throw usageError(
      `${quoteInput(following)} follows a closing quote: use the other kind of quotes, or write \\" inside double quotes`,
    );
  }
  const text = line.slice(start + 1, end - 1);
  if (quote === "'") return { text, end };
  const doubt = escapeDoubt(line.slice(start, end));
  if (doubt !== undefined) throw usageError(doubt);
  // A replacement holds all its matches in memory, so long text is converted in pieces.
  const convert = (piece: string): string =>
    piece.replace(/\\(.)/gs, (sequence, character: string) => escapes[character] ?? sequence);
  return { text: text.replace(/(?:\\.[^\\]*){1,1024}/gs, convert), end };
}

/** Detects text that was put in double quotes without escaping its backslashes. */
function escapeDoubt(quoted: string): string | undefined {
  const [foreign] = foreignEscape.exec(quoted.replaceAll('\\\\', '')) ?? [];
  if (foreign !== undefined)
    return `${foreign} is an escape in JSON or a shell, but not here: type the character itself, or use single quotes to keep the backslash`;
  const sequences = new Set<string>();
  for (const [sequence] of quoted.matchAll(/\\./gs)) sequences.add(sequence);
  const used = [...sequences];
  const hasUnknown = used.some((sequence) => escapes[sequence.slice(1)] === undefined);
  const isVerbatim = hasUnknown || quoted.includes('\n') || windowsPath.test(quoted);
  const changed = used.find((sequence) => (hasUnknown ? /.[ntr"'\\]/ : /.[ntr]/).test(sequence));
  if (!isVerbatim || changed === undefined) return undefined;
  return `${changed} is an escape inside double quotes, but this text seems to contain literal backslashes: use single quotes, or double each backslash`;
}

/** `\b` and `\f` count only as the first escape, and not after a drive letter. */
const foreignEscape =
  /\\(?:[uU][\da-fA-F]{4}|x[\da-fA-F]{2}|3\d\d\\2\d\d|[/$`]|[bf](?<=^[^\\]*..)(?<!\b[A-Za-z]:..))/;
const windowsPath = /(?:^"[a-z]|\b[A-Z]):\\[ntr]\w/;

const escapes: Readonly<Record<string, string>> = {
  n: '\n',
  t: '\t',
  r: '\r',
  '"': '"',
  "'": "'",
  '\\': '\\',
};

/** The position of the next match of a global pattern, or the end of the line. */
function find(pattern: RegExp, line: string, start: number): number {
  pattern.lastIndex = start;
  return pattern.exec(line)?.index ?? line.length;
}
