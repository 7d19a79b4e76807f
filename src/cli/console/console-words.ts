import { QuorateError } from '../../base/quorate-error.ts';
import { quote as quoteInput } from '../../base/quote.ts';
import type { Word } from '../framework/command.ts';
import { usageError } from '../framework/exit-code.ts';
import { bracketsEnd, opensJson } from './command-splitter.ts';

/**
 * Splits a console command into words. Words end at white space unless they are quoted. Double
 * quotes understand the escapes \n, \t, \r, \" and \\; single quotes take everything literally. A
 * JSON object or array is one word, without quotes. Pure.
 *
 * @param isStrict rejects quoted text that would probably be stored differently than it was meant.
 * @throws QuorateError CONFIGURATION if a quote is not closed, or JSON of several lines is invalid.
 */
export function splitWords(line: string, isStrict = false): readonly Word[] {
  const words: Word[] = [];
  for (let at = skipBlanks(line, 0); at < line.length; at = skipBlanks(line, at)) {
    const isQuoted = line[at] === '"' || line[at] === "'";
    const inQuotes = isQuoted ? readQuoted(line, at) : { text: '', end: at };
    const end = isQuoted ? wordEnd(line, inQuotes.end) : (jsonEnd(line, at) ?? wordEnd(line, at));
    const unquoted = line.slice(inQuotes.end, end);
    if (isQuoted && isStrict) checkQuoted(line.slice(at, inQuotes.end), unquoted);
    words.push({ text: inQuotes.text + unquoted, isQuoted });
    at = end;
  }
  return words;
}

/** Detects text that was put in quotes without escaping its own quotes or backslashes. */
function checkQuoted(quoted: string, following: string): void {
  if (following !== '') {
    throw usageError(
      `${quoteInput(following)} follows a closing quote: use the other kind of quotes, or write \\" inside double quotes`,
    );
  }
  if (quoted.startsWith("'")) return;
  const used = [...new Set(quoted.match(/\\./gs))];
  const hasUnknown = used.some((sequence) => escapes[sequence.slice(1)] === undefined);
  const isVerbatim = hasUnknown || quoted.includes('\n') || windowsPath.test(quoted);
  const changed = used.find((sequence) => (hasUnknown ? /.[ntr\\]/ : /.[ntr]/).test(sequence));
  if (!isVerbatim || changed === undefined) return;
  throw usageError(
    `${changed} is an escape inside double quotes, but this text seems to contain literal backslashes: use single quotes, or double each backslash`,
  );
}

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
  let text = '';
  for (let at = start + 1; at < line.length; at++) {
    const character = line[at] ?? '';
    if (character === quote) return { text, end: at + 1 };
    if (character !== '\\' || quote === "'") text += character;
    else text += escapes[line[++at] ?? ''] ?? `\\${line[at] ?? ''}`;
  }
  throw usageError(`a quote is not closed: add ${quote} at the end`);
}

/** The end of the JSON object or array that begins here, if there is one. */
function jsonEnd(line: string, start: number): number | undefined {
  if (!opensJson(line, start)) return undefined;
  const end = wordEnd(line, bracketsEnd(line, start) ?? line.length);
  const text = line.slice(start, end);
  try {
    JSON.parse(text);
    return end;
  } catch (error: unknown) {
    if (!text.includes('\n')) return undefined;
    const { reason } = QuorateError.from(error).details;
    throw usageError(`the value is not JSON (${reason}): correct it, or put it in quotes as text`);
  }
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
