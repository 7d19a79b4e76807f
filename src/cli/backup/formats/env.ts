/**
 * Reads a .env file. The dotenv package skips lines that it does not understand, so each assignment
 * is checked and parsed separately. Variables are not expanded. The last assignment of a name wins,
 * which is why the file is not streamed.
 */
import { parse } from 'dotenv';
import { decodeText } from '../../../base/bytes.ts';
import type { ImportedEntry } from '../../../client/transport/responses.ts';
import { type ImportItem, newEntry, notUtf8, type ReadContext } from './import-item.ts';

/** The start of an assignment, up to its value. */
export const assignment = /^[ \t]*(?:export[ \t]+)?([\w.:/-]+)[ \t]*=[ \t]*/;

/** In single quotes and backticks, a backslash escapes a quote only if the value cannot end there. */
const quoted = /"[^"\\]*(?:\\[\s\S][^"\\]*)*"|'[^']*(?:(?<=\\)'[^']*)*?'|`[^`]*(?:(?<=\\)`[^`]*)*?`/
  .source;
const lineTail = /[ \t]*(?:#.*)?$/.source;
const quotedValue = new RegExp(`^(?:${quoted})${lineTail}`);
/** An assignment with a quoted value, which may span lines, or else any single line. */
export const statement = new RegExp(`${assignment.source}(?:${quoted})${lineTail}|^.*$`, 'gm');
/** A value with an escape of shells and Compose in quotes, or of Java without quotes. */
const keptEscape =
  /^".*\\(["\\$`t]|u[\da-fA-F]{4})|^'[^']*\\'(?![ \t]*(#|$))|^(?!["'`]).*\\([\\:=#! tnrf]|u[\da-fA-F]{4}|$)/s;

/** @param isDetected whether to warn of escapes that dotenv keeps, but other programs decode. */
export function* readEnv(
  bytes: Buffer,
  isDetected: boolean,
  { warn }: ReadContext,
): Iterable<ImportItem> {
  const records = new Map<ImportedEntry['key'], ImportItem>();
  let nextLine = 1;
  // Latin-1 preserves the bytes, so that invalid UTF-8 is reported with its line.
  for (const [raw] of bytes.toString('latin1').replace(/\r\n?/g, '\n').matchAll(statement)) {
    const line = nextLine;
    nextLine += raw.split('\n').length;
    if (/^[ \t]*(#|$)/.test(raw)) continue;
    const entry = readAssignment(decodeText(Buffer.from(raw, 'latin1')));
    if (typeof entry === 'string') {
      yield { line, problem: entry };
      continue;
    }
    if (isDetected && keptEscape.test(raw.replace(assignment, ''))) {
      warn(
        `line ${line} may have escapes, which are not decoded (use --format properties for a Java file, or --format env to keep backslashes)`,
        'escapes',
      );
    }
    if (raw.includes('${'))
      warn(`variables are not expanded, the first on line ${line}`, 'variables');
    if (records.delete(entry.key))
      warn(`line ${line} repeats a name; the last value wins`, 'names');
    records.set(entry.key, { line, entry });
  }
  yield* records.values();
}

function readAssignment(text: string | undefined): ImportedEntry | string {
  if (text === undefined) return notUtf8;
  const [start = '', name] = assignment.exec(text) ?? [];
  if (name === undefined) return 'it is not NAME=value';
  const value = text.slice(start.length);
  if (/^["'`]/.test(value)) {
    if (!quotedValue.test(value)) return 'its quote is not closed, or is followed by more text';
  } else if (/^[^#]*[^#\s]#/.test(text) || /^#\S/.test(value)) {
    return 'its # may be a comment or part of the value (quote the value)';
  }
  return newEntry(name, { kind: 'text', text: parse(`VALUE=${value}`)['VALUE'] ?? '' });
}
