/** Decides whether a lone JSON object is one record, or settings with a key for each member. */
import { quote } from '../../../base/quote.ts';
import { parseVersion } from '../../../model/version.ts';
import { isExpiryName, normalizeName } from './expiry.ts';
import { UnreadableInput } from './import-item.ts';
import { type JsonText, membersOf } from './json-members.ts';
import { isValueKind, quorateFields, scalarText } from './json-record.ts';

const recordFields = new Set(quorateFields.map(normalizeName));

/** @throws UnreadableInput if the object may be either, or is not valid JSON. */
export function isLoneRecord(object: JsonText): boolean {
  const fields = new Map<string, Buffer>();
  let otherName: string | undefined;
  for (const { name, bytes } of membersOf(object)) {
    if (isExpiryName(name)) continue;
    if (recordFields.has(normalizeName(name))) fields.set(normalizeName(name), bytes);
    else if (bytes.toString('latin1', 0, 4) !== 'null') otherName ??= name;
  }
  const has = (name: string): boolean => fields.has(name);
  const isFlag = (name: string): boolean => /^(true|false)$/.test(String(fields.get(name)));
  // The only line of an empty export.
  if (!has('key')) return has('format') && String(fields.get('total')).includes('"checksum"');
  const hasVersion = parseVersion(scalarText(fields.get('version')) ?? '') !== undefined;
  if (hasVersion || isFlag('found') || isFlag('tombstone')) return true;
  if (!has('value')) return false;
  const isTyped = isValueKind(scalarText(fields.get('kind')));
  const unused =
    otherName ?? [...fields.keys()].find((name) => !isTyped && name !== 'key' && name !== 'value');
  if (unused === undefined) return true;
  throw new UnreadableInput(
    `it may be one record with the extra field ${quote(unused)} (--format jsonl), or have a key for each member (--format json)`,
  );
}
