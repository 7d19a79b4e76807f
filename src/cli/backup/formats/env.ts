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

const quoted = /"[^"\\]*(?:\\[\s\S][^"\\]*)*"|'[^']*'|`[^`]*`/.source;
const lineTail = /[ \t]*(?:#.*)?$/.source;
const quotedValue = new RegExp(`^(?:${quoted})${lineTail}`);
/** An assignment with a quoted value, which may span lines, or else any single line. */
const statement = new RegExp(`${assignment.source}(?:${quoted})${lineTail}|^.*$`, 'gm');

/** @param isDetected whether to reject escapes that dotenv keeps, but shells and Compose decode. */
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
    const entry = readAssignment(decodeText(Buffer.from(raw, 'latin1')), isDetected);
    if (typeof entry === 'string') {
      yield { line, problem: entry };
      continue;
    }
    if (raw.includes('${'))
      warn(`variables are not expanded, the first on line ${line}`, 'variables');
    if (records.delete(entry.key))
      warn(`line ${line} repeats a name; the last value wins`, 'names');
    records.set(entry.key, { line, entry });
  }
  yield* records.values();
}

function readAssignment(text: string | undefined, isDetected: boolean): ImportedEntry | string {
  if (text === undefined) return notUtf8;
  const [start = '', name] = assignment.exec(text) ?? [];
  if (name === undefined) return 'it is not NAME=value';
  const value = text.slice(start.length);
  if (/^["'`]/.test(value)) {
    if (!quotedValue.test(value)) return 'its quote is not closed, or is followed by more text';
    const [inQuotes = ''] = new RegExp(quoted).exec(value) ?? [];
    if (isDetected && /^".*\\(["\\$`t]|u[\da-f]{4})/s.test(inQuotes)) {
      return 'its backslash may be an escape or part of the value (use single quotes, or --format env to keep it)';
    }
  } else if (/^[^#]*[^#\s]#/.test(text) || /^#\S/.test(value)) {
    return 'its # may be a comment or part of the value (quote the value)';
  }
  return newEntry(name, { kind: 'text', text: parse(`VALUE=${value}`)['VALUE'] ?? '' });
}
