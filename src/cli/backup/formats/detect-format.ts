/** Detects the format of an input from its first 64 KiB; the file extension only breaks ties. */

import { type ColumnOptions, findLayout } from './csv-layout.ts';
import { assignment } from './env.ts';
import type { ImportFormat } from './import-flags.ts';
import { UnreadableInput } from './import-item.ts';
import { parseRecord } from './json-record.ts';
import { alteredValue, tableRow } from './list-output.ts';

const sampledLines = 20;

/** @throws UnreadableInput if the input is in no known format. */
export function detectFormat(head: string, name: string, columns: ColumnOptions): ImportFormat {
  if (head.startsWith('PK\u0003\u0004')) {
    throw new UnreadableInput('it is a ZIP archive or a workbook; extract it, or save it as CSV');
  }
  const lines = head
    .split(/[\r\n]+/)
    .filter((line) => !/^\s*(#|$)/.test(line))
    .slice(0, sampledLines);
  const format = detectJson(head.trimStart(), lines) ?? detectText(head, lines, name, columns);
  if (format !== undefined) return format;
  // JSON below a comment or a title: its reader names the line.
  if (/^[[{]\s*$/m.test(head)) return 'json';
  throw new UnreadableInput(
    'its format is not recognized; expected an export, JSON, .env, or CSV with key and value columns (see --format, --key-column and --value-column)',
  );
}

function detectJson(text: string, lines: readonly string[]): ImportFormat | undefined {
  if (/^\[\s*([[\]{"\d]|$)/.test(text)) {
    return /^\[\s*\{([^{}"]|"([^"\\]|\\.)*")*?"[Ff]lags"\s*:\s*"?\d/.test(text) ? 'consul' : 'json';
  }
  if (!/^\{\s*(["'}/]|\w+\s*:|$)/.test(text)) return lines.some(isRecord) ? 'jsonl' : undefined;
  if (
    /"header"\s*:\s*\{[^{}]*"raft_term"/.test(text) ||
    /"kvs"\s*:\s*\[\s*\{[^{}]*"create_revision"/.test(text)
  )
    return 'etcd';
  const [first = '', second] = lines;
  const isWholeObject = typeof parseRecord(Buffer.from(first)) !== 'string';
  if (isWholeObject) return isRecord(first) || second !== undefined ? 'jsonl' : 'json';
  // The first record is corrupt, or longer than the sample.
  return /^\{ ?"(key|value)"/.test(first) || (second?.startsWith('{') && isRecord(second))
    ? 'jsonl'
    : 'json';
}

function isRecord(line: string): boolean {
  const fields = parseRecord(Buffer.from(line));
  if (typeof fields === 'string') return false;
  const names = Object.keys(fields).map((name) => name.toLowerCase());
  const has = (name: string): boolean => names.includes(name);
  if (has('tombstone') || (has('format') && typeof fields['total'] === 'object')) return true;
  return has('key') && ['value', 'version', 'found'].some(has);
}

function detectText(
  head: string,
  lines: readonly string[],
  name: string,
  columns: ColumnOptions,
): ImportFormat | undefined {
  if (head.includes('\0')) return undefined;
  const layout = findLayout(head, columns);
  const isTabbed = layout?.delimiter === '\t';
  const csv = isTabbed ? 'tsv' : 'csv';
  if (/\.env(\.gz)?$|(^|[\\/])\.env\.[\w.]+$/i.test(name)) return 'env';
  if (layout?.header || /\.[ct]sv(\.gz)?$/i.test(name) || /^"?sep=/i.test(head)) return csv;
  const [first] = lines;
  if (first === undefined) return 'env';
  if (isTabbed) return alteredValue.test(head) ? 'list' : csv;
  if (assignment.test(first)) return 'env';
  const isTableRow = (line: string): boolean => tableRow.test(line) && !/^\S*[,;]/.test(line);
  return lines.every(isTableRow) ? 'list' : layout && csv;
}
