/**
 * Reads the table and raw forms of `quorate list`. Both drop a value's kind and expiry, and alter
 * some values irreversibly. Those values are rejected.
 */
import { decodeText } from '../../../base/bytes.ts';
import type { ImportedEntry } from '../../../client/transport/responses.ts';
import { type Chunked, mapChunks } from './chunked.ts';
import { type ImportItem, itemOf, newEntry, notUtf8, tooLong } from './import-item.ts';
import { isBlank, linesOf } from './lines.ts';

/** A table row: a key padded to 24 characters, two spaces, and the value. */
export const tableRow = /^(\S.{23,}?) {2}(.*)$/s;

/** An escaped control character, bytes in hexadecimal, or a shortened value. */
export const alteredValue =
  /\\[ntr]|\\x[0-9a-f]{2}|(^|\t)hex:[0-9a-f]*(\t|$)|… \(\d+ characters\)$/m;

export function readListOutput(chunks: AsyncIterable<Buffer>): Chunked<ImportItem> {
  return mapChunks(linesOf(chunks), function* (lines) {
    for (const { bytes, number } of lines) {
      if (isBlank(bytes)) continue;
      yield itemOf(number, bytes === undefined ? tooLong : readRow(bytes));
    }
  });
}

function readRow(bytes: Buffer): ImportedEntry | string {
  const row = decodeText(bytes)?.replace(/\r$/, '');
  if (row === undefined) return notUtf8;
  const raw = /^([^\t]+)\t([^\t]*)$/.exec(row);
  const [, padded, text] = raw ?? tableRow.exec(row) ?? [];
  // A list escapes carriage returns, so a literal one separates rows.
  if (row.includes('\r')) return 'it has several rows (end lines with a line feed)';
  if (padded === undefined || text === undefined) return 'it is not a key and a value';
  const key = raw === null ? padded.trimEnd() : padded;
  if (raw === null && text === '(absent)') return 'it may be an absent key (use -o json)';
  // Only padding shows where a key ends, and a key that fills its column has none.
  if (raw === null && key === padded && text.includes('  '))
    return 'its key may include two spaces (use list -o json)';
  if (!alteredValue.test(`${key}\t${text}`)) return newEntry(key, { kind: 'text', text });
  return 'list may have escaped or shortened it (use list -o json, or --format unquoted to import it literally)';
}
