import type { Word } from '../framework/command.ts';
import { usageError } from '../framework/exit-code.ts';

/**
 * Splits a console line into words. Words end at white space unless they are quoted. Double
 * quotes understand the escapes \n, \t, \r, \" and \\; single quotes take everything literally. A
 * JSON object or array is one word, without quotes. Pure.
 *
 * @throws QuorateError CONFIGURATION if a quote is not closed.
 */
export function splitWords(line: string): readonly Word[] {
  const words: Word[] = [];
  for (let at = skipBlanks(line, 0); at < line.length; at = skipBlanks(line, at)) {
    const isQuoted = line[at] === '"' || line[at] === "'";
    const inQuotes = isQuoted ? readQuoted(line, at) : { text: '', end: at };
    const end = isQuoted ? wordEnd(line, inQuotes.end) : (jsonEnd(line, at) ?? wordEnd(line, at));
    words.push({ text: inQuotes.text + line.slice(inQuotes.end, end), isQuoted });
    at = end;
  }
  return words;
}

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

/** Matches brackets and whole strings, so that brackets inside strings are skipped. */
const jsonParts = /"(?:[^"\\]|\\.)*"|[{}[\]]/gs;

/** The end of the JSON object or array that begins here, if there is one. */
function jsonEnd(line: string, start: number): number | undefined {
  if (line[start] !== '{' && line[start] !== '[') return undefined;
  let depth = 0;
  for (const { 0: part, index } of line.slice(start).matchAll(jsonParts)) {
    if (part === '{' || part === '[') depth++;
    else if (part === '}' || part === ']') depth--;
    if (depth > 0) continue;
    const end = start + index + 1;
    return end === wordEnd(line, end) && isJson(line.slice(start, end)) ? end : undefined;
  }
  return undefined;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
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
