/**
 * etcd and Consul encode values in base64. Without the fields that identify their dumps, the records
 * look like any others, whose values are literal. Such values are never decoded on a guess.
 */
import { decodeText } from '../../../base/bytes.ts';
import { parseBase64 } from '../../framework/entry-line.ts';
import { type ReadContext, UnreadableInput } from './import-item.ts';
import { firstRecordOf } from './json-record.ts';

/**
 * Warns if all values at the start of a JSON input seem to be base64.
 *
 * @throws UnreadableInput if they decode to text and the records have a field of etcd or Consul,
 * unless the file's extension says that it is JSON Lines.
 */
export function checkEncodedValues(head: string, name: string, warn: ReadContext['warn']): void {
  // Quorate's own records state their encoding.
  if (/"kind"\s*:\s*"(text|json|bytes)"/.test(head)) return;
  const values = [...head.matchAll(/"[Vv]alue"\s*:\s*"([^"]+)"/g)].map(([, text = '']) =>
    text.replaceAll('\\/', '/'),
  );
  const decoded = values.flatMap((value) => parseBase64(value) ?? []);
  if (values.length === 0 || decoded.length < values.length) return;
  const hasText = decoded.some((bytes) => /^[\P{C}\s]+$/u.test(decodeText(bytes) ?? ''));
  const source = sourceOf(head);
  if (!hasText && !source && !values.some((value) => value.endsWith('='))) return;
  const isArray = head.trimStart().startsWith('[');
  const doubt = `its values may be encoded in base64 (--format ${source ?? 'consul'}) or literal (--format ${isArray ? 'json' : 'jsonl'})`;
  if (hasText && source && !/\.(jsonl|ndjson)(\.gz)?$/i.test(name)) {
    throw new UnreadableInput(doubt);
  }
  warn(`${doubt}; they are not decoded`);
}

/** The system whose fields the first record of a sequence has, if any. */
function sourceOf(head: string): 'etcd' | 'consul' | undefined {
  const fields = firstRecordOf(head);
  if (typeof fields === 'string' || !('key' in fields || 'Key' in fields)) return undefined;
  if ('create_revision' in fields) return 'etcd';
  return typeof (fields['flags'] ?? fields['Flags']) === 'number' ? 'consul' : undefined;
}
