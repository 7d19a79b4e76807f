/** Detects the format of an input from its first 64 KiB; the file extension only breaks ties. */

import { parseBase64 } from '../../framework/entry-line.ts';
import { type ColumnOptions, findLayouts } from './csv-layout.ts';
import { assignment } from './env.ts';
import type { ImportFormat } from './import-flags.ts';
import { UnreadableInput } from './import-item.ts';
import { firstRecordOf, isJsonArray, parseRecord } from './json-record.ts';
import { isLoneRecord } from './json-shape.ts';
import { tableRow } from './list-output.ts';

const sampledLines = 20;

/** @throws UnreadableInput if the input is in no known format, or may be in several. */
export function detectFormat(head: string, name: string, columns: ColumnOptions): ImportFormat {
  if (head.startsWith('PK\u0003\u0004')) {
    throw new UnreadableInput('it is a ZIP archive or a workbook; extract it, or save it as CSV');
  }
  if (/^key {2,}token {2,}version /.test(head)) {
    throw new UnreadableInput('it is table output from quorate entries; use entries -o json');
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
  if (/^\[\s*([[\]{"\d-]|$)/.test(text)) return detectArrays(text, lines);
  if (/^\{\s*(["'}/]|\w+\s*:|$)/.test(text)) return detectObjects(text, lines);
  return lines.some(isRecord) ? 'jsonl' : undefined;
}

/** Whether the text has several indented values, as `jq` prints them. */
function isIndentedSequence(text: string): boolean {
  return /^[[{][ \r]*\n[ \t]/.test(text) && /\n[\]}]\s*\n[[{]/.test(text);
}

function detectArrays(text: string, [first = '', second]: readonly string[]): ImportFormat {
  if (isIndentedSequence(text) || (second && isJsonArray(Buffer.from(first)))) return 'jsonl';
  if (/^\[\s*\{[^{}]*"create_revision"\s*:\s*\d/.test(text)) return 'etcd';
  return /^\[\s*\{([^{}"]|"([^"\\]|\\.)*")*?"[Ff]lags"\s*:\s*"?\d/.test(text) ? 'consul' : 'json';
}

function detectObjects(text: string, [first = '', second]: readonly string[]): ImportFormat {
  if (
    /"header"\s*:\s*\{[^{}]*"raft_term"/.test(text) ||
    /"kvs"\s*:\s*\[\s*\{[^{}]*"create_revision"/.test(text)
  )
    return 'etcd';
  rejectEncodedRecord(text);
  if (isIndentedSequence(text)) return 'jsonl';
  const bytes = Buffer.from(first);
  if (typeof parseRecord(bytes) !== 'string') {
    return second !== undefined || isLoneRecord({ bytes, line: 1 }) ? 'jsonl' : 'json';
  }
  // The first record is corrupt, or longer than the sample.
  return /^\{ ?"(key|value)"/.test(first) || (second?.startsWith('{') && isRecord(second))
    ? 'jsonl'
    : 'json';
}

/** Taken out of its dump, a record of etcd or Consul looks like one with a literal value. */
function rejectEncodedRecord(text: string): void {
  const fields = firstRecordOf(text);
  if (typeof fields === 'string') return;
  const { key = fields['Key'], value = fields['Value'], flags = fields['Flags'] } = fields;
  const source =
    'create_revision' in fields
      ? 'etcd'
      : typeof flags === 'number' && value !== undefined && 'consul';
  if (!source || key === undefined || parseBase64(value ?? '') === undefined) return;
  throw new UnreadableInput(
    `its records may be encoded in base64 (--format ${source}) or literal (--format jsonl)`,
  );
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
  if (/\.env(\.gz)?$|(^|[\\/])\.env\.[\w.]+$/i.test(name)) return 'env';
  const [layout] = findLayouts(head, columns);
  const csv = layout?.delimiter === '\t' ? 'tsv' : 'csv';
  if (columns.delimiter || /\.[ct]sv(\.gz)?$/i.test(name) || /^"?sep=/i.test(head)) return csv;
  // Below a header, one assignment proves nothing: it may be a title.
  const isEnv = (layout?.header ? lines : lines.slice(0, 1)).every((line) => assignment.test(line));
  const rows = head.split(/[\r\n]+/, sampledLines).filter((line) => line.trim() !== '');
  const isList = rows.every((line) => tableRow.test(line) && !line.includes('\t'));
  const readings = [layout?.isExact && csv, isEnv && 'env', isList && 'list'] as const;
  const [format, rival] = readings.filter((reading) => typeof reading === 'string');
  if (rival === undefined) return format ?? (layout && csv);
  throw new UnreadableInput(
    `its format is ambiguous; choose --format ${format} or --format ${rival}`,
  );
}
