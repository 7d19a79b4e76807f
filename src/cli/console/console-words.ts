import { quote as quoteInput } from '../../base/quote.ts';
import type { Word } from '../framework/command.ts';
import { usageError } from '../framework/exit-code.ts';
import { quoteEnd } from './command-splitter.ts';
import { scanJson } from './json-prefix.ts';

/** Bounds memory: a short word takes many times its length. */
const wordsMax = 150_000;

/**
 * Splits a console command into words. Words end at white space unless they are quoted. Double
 * quotes understand the escapes \n, \t, \r, \" and \\; single quotes take everything literally. A
 * JSON object or array is one word, without quotes. Pure.
 *
 * @throws QuorateError CONFIGURATION if a quote or JSON is not closed, JSON of several lines is
 *   invalid, or text would probably be read differently than it was meant.
 */
export function splitWords(line: string): readonly Word[] {
  const words: Word[] = [];
  const failed = new Uint8Array(line.length);
  for (let at = skipBlanks(line, 0); at < line.length; at = skipBlanks(line, at)) {
    const isQuoted = line[at] === '"' || line[at] === "'";
    const inQuotes = isQuoted ? readQuoted(line, at) : { text: '', end: at };
    const end = jsonEnd(line, at, failed) ?? wordEnd(line, inQuotes.end);
    const unquoted = line.slice(inQuotes.end, end);
    const doubt = isQuoted
      ? quotingDoubt(line.slice(at, inQuotes.end), unquoted)
      : flagDoubt(unquoted);
    if (doubt !== undefined) throw usageError(doubt);
    words.push({ text: inQuotes.text + unquoted, isQuoted });
    if (words.length > wordsMax)
      throw usageError(`the command has more than ${wordsMax} words: quote text with spaces`);
    at = end;
  }
  if (words.at(-1)?.text === '\\' && !words.at(-1)?.isQuoted)
    throw usageError('a backslash does not continue a command: put it on one line');
  return words;
}

/** Only the start of a word opens quotes, so those of `--prefix="a"` would be part of the value. */
function flagDoubt(word: string): string | undefined {
  const [, flag] = /^(--?[a-z][\w-]*)=["']/i.exec(word) ?? [];
  return flag && `put a space instead of = between ${flag} and a quote`;
}

/** Detects text that was put in quotes without escaping its own quotes or backslashes. */
function quotingDoubt(quoted: string, following: string): string | undefined {
  if (following !== '') {
    return `${quoteInput(following)} follows a closing quote: use the other kind of quotes, or write \\" inside double quotes`;
  }
  if (quoted.startsWith("'")) return undefined;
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

/** Reads a quoted text; `end` is the position after the closing quote. */
function readQuoted(line: string, start: number): { readonly text: string; readonly end: number } {
  const quote = line[start] ?? '';
  const end = quoteEnd(line, start + 1, quote);
  if (end === undefined) throw usageError(`a quote is not closed: add ${quote} at the end`);
  const text = line.slice(start + 1, end - 1);
  if (quote === "'") return { text, end };
  // A replacement holds all its matches in memory, so long text is converted in pieces.
  const convert = (piece: string): string =>
    piece.replace(/\\(.)/gs, (sequence, character: string) => escapes[character] ?? sequence);
  return { text: text.replace(/(?:\\.[^\\]*){1,1024}/gs, convert), end };
}

/** The end of the JSON object or array that begins here, if there is one. */
function jsonEnd(line: string, start: number, failed: Uint8Array): number | undefined {
  if (line[start] !== '{' && line[start] !== '[') return undefined;
  const { end, state } = scanJson(line, start, failed);
  if (state === 'closed') return end;
  if (line.slice(start, end).includes('\n')) {
    const reason = state === 'invalid' ? `unexpected ${quoteInput(line.slice(end))}` : 'not closed';
    throw usageError(`the value is not JSON (${reason}): correct it, or put it in quotes as text`);
  }
  if (state === 'invalid') return undefined;
  throw usageError('a bracket is not closed: close it, or put the text in quotes');
}

function skipBlanks(line: string, start: number): number {
  let at = start;
  while (at < line.length && isBlank(line, at)) at++;
  return at;
}

function wordEnd(line: string, start: number): number {
  let at = start;
  while (at < line.length && !isBlank(line, at)) at++;
  return at;
}

function isBlank(line: string, at: number): boolean {
  return /\s/.test(line[at] ?? '');
}
