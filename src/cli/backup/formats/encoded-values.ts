/**
 * etcd and Consul encode values in base64. Without the fields that identify their dumps, the records
 * look like any others, whose values are literal. Such values are never decoded on a guess.
 */
import { decodeText } from '../../../base/bytes.ts';
import { parseBase64 } from '../../framework/entry-line.ts';
import { type ReadContext, UnreadableInput } from './import-item.ts';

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
  const field = /"(create_revision|[Ff]lags)"\s*:\s*"?\d/.exec(head)?.[1];
  if (!hasText && !field && !values.some((value) => value.endsWith('='))) return;
  const isArray = head.trimStart().startsWith('[');
  const source = field === 'create_revision' ? 'etcd' : 'consul';
  const doubt = `its values may be encoded in base64 (--format ${source}) or literal (--format ${isArray ? 'json' : 'jsonl'})`;
  if (hasText && field && !isArray && !/\.(jsonl|ndjson)(\.gz)?$/i.test(name)) {
    throw new UnreadableInput(doubt);
  }
  warn(`${doubt}; they are not decoded`);
}
