/**
 * Reads a .env file. The dotenv package skips lines that it does not understand, so each assignment
 * is checked and parsed separately. Variables are not expanded. The last assignment of a name wins,
 * which is why the file is not streamed.
 */
import { parse } from 'dotenv';
import { decodeText } from '../../../base/bytes.ts';
import {
  type Assignments,
  type ImportItem,
  itemsOf,
  notUtf8,
  UnreadableInput,
} from './import-item.ts';

/** The names of .env files. */
export const envName = /\.env(\.gz)?$|(^|[\\/])\.env\.[\w.]+$/i;

/** The start of an assignment, up to its value. */
export const assignment = /^[ \t]*(?:export[ \t]+)?([\w.:/-]+)[ \t]*=[ \t]*/;

/** As in dotenv, a backslash escapes a single quote or backtick if a later one can end the value. */
const quoted = /"[^"\\]*(?:\\[\s\S][^"\\]*)*"|'[^']*(?:(?<=\\)'[^']*)*'|`[^`]*(?:(?<=\\)`[^`]*)*`/
  .source;
const lineTail = /[ \t]*(?:#.*)?$/.source;
const quotedValue = new RegExp(`^(?:${quoted})${lineTail}`);
/** An assignment with a quoted value, which may span lines, or else any single line. */
const statement = new RegExp(`${assignment.source}(?:${quoted})${lineTail}|^.*$`, 'gm');
const commentOrBlank = /^[ \t]*(#|$)/;
/** Values that dotenv and other readers of such files read differently. */
const otherSyntax: readonly (readonly [pattern: RegExp, reading: string])[] = [
  [
    // A password hash starts like `$2a$`.
    /^(?!"?\$\d)(?:"[^"]*|(?!['"])[^#]*)\$[({A-Za-z_]/,
    'a variable that a shell expands, but dotenv does not',
  ],
  [/^".*\\(["\\$`t]|u[\da-fA-F]{4})/s, 'escapes that a shell decodes, but dotenv does not'],
  [/^(?!["'`.]|\w:\\).*\\([\\:=#! tnrf]|u\w{4}|$)/s, 'escapes that --format properties decodes'],
  [/^(['`]).*\\\1[ \t]*\n[ \t]*[\w.]+=/s, 'a quote that may end the value or be escaped'],
  [
    /^'(?=[^\n]*$)(?:(?!\\['\\]).)*\\['\\].*'/s,
    'escapes that python-dotenv decodes, but dotenv does not',
  ],
  [/^(?!["'`]).*\\[\\$"'`,;|&()<>*?[\]{}]/, 'escapes that a shell or --format properties decodes'],
  [/^"(?!.*-----BEGIN )[^"]*\\[nr]/s, 'escapes that dotenv decodes, but a shell does not'],
];

/** A # that Java and `printenv` read as part of the value. Only a comment is set off by two spaces. */
const mayBeComment = /^(?!["'`])[^#]*\s(?!(?<=\s{2})#\s)#/;
const severalCommands = /^\s*export\s(?:[^"'`#]*\s)?[^\s"'`#=]*=\S*\s+\w+=|^[^"'`#]*;\s*export\s/;

/** Whether the text has an assignment, and otherwise only comments and blank lines. */
export function hasOnlyAssignments(text: string): boolean {
  const statements = [...text.matchAll(statement)].filter(([raw]) => !commentOrBlank.test(raw));
  return statements.length > 0 && statements.every(([raw]) => assignment.test(raw));
}

/**
 * @param detectedName the name of the input, unless the user has named its format.
 * @throws UnreadableInput if the format was detected, and a value depends on it.
 */
export function* readEnv(bytes: Buffer, detectedName: string | undefined): Iterable<ImportItem> {
  const assignments: Assignments = new Map();
  let nextLine = 1;
  // Latin-1 preserves the bytes, so that invalid UTF-8 is reported with its line.
  for (const [raw] of bytes.toString('latin1').replace(/\r\n?/g, '\n').matchAll(statement)) {
    const line = nextLine;
    nextLine += raw.split('\n').length;
    if (commentOrBlank.test(raw)) continue;
    const entry = readAssignment(decodeText(Buffer.from(raw, 'latin1')));
    if (typeof entry === 'string') {
      yield { line, problem: entry };
      continue;
    }
    const reading = detectedName && otherReading(raw, detectedName);
    if (reading) {
      throw new UnreadableInput(
        `line ${line} has ${reading}; --format env reads it as dotenv does`,
      );
    }
    assignments.set(entry.name, { line, text: entry.text });
  }
  yield* itemsOf(assignments);
}

function otherReading(raw: string, name: string): string | undefined {
  const value = raw.replace(assignment, '');
  if (severalCommands.test(raw)) return 'several shell assignments or commands';
  if (!envName.test(name) && mayBeComment.test(value))
    return 'a # that may start a comment, and that --format properties keeps';
  return otherSyntax.find(([pattern]) => pattern.test(value))?.[1];
}

function readAssignment(text: string | undefined): { name: string; text: string } | string {
  if (text === undefined) return notUtf8;
  const [start = '', name] = assignment.exec(text) ?? [];
  if (name === undefined) return 'it is not NAME=value';
  const value = text.slice(start.length);
  if (/^["'`]/.test(value)) {
    if (!quotedValue.test(value)) return 'its quote is not closed, or is followed by more text';
  } else if (/^[^#]*[^#\s]#/.test(text) || /^#\S/.test(value)) {
    return 'its # may be a comment or part of the value (quote the value)';
  }
  return { name, text: parse(`VALUE=${value}`)['VALUE'] ?? '' };
}
