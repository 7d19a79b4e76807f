/** Decides whether a lone JSON object is one record, or settings with a key for each member. */
import { quote } from '../../../base/quote.ts';
import { parseVersion } from '../../../model/version.ts';
import { expiryFields, normalizeName } from './expiry.ts';
import type { ReadContext } from './import-item.ts';
import { type JsonText, membersOf } from './json-members.ts';
import { isValueKind, pairFields, quorateFields, scalarText } from './json-record.ts';

const recordFields = new Set([...quorateFields.map(normalizeName), ...pairFields]);

/** Warns if the object may be either. @throws UnreadableInput if it is not valid JSON. */
export function isLoneRecord(object: JsonText, warn: ReadContext['warn']): boolean {
  const { fields, otherName } = splitMembers(object);
  const has = (name: string): boolean => fields.has(name);
  const isFlag = (name: string): boolean => /^(true|false)$/.test(String(fields.get(name)));
  // The only line of an empty export.
  if (!has('key')) return has('format') && String(fields.get('total')).includes('"checksum"');
  const hasVersion = parseVersion(scalarText(fields.get('version')) ?? '') !== undefined;
  if (hasVersion || isFlag('found') || isFlag('tombstone')) return true;
  if (!has('value')) {
    if (otherName === undefined && expiryFields.some(has)) {
      warn('the object may be one record without a value, but each member is imported as a key');
    }
    return false;
  }
  const isTyped = isValueKind(scalarText(fields.get('kind')));
  const unused =
    otherName ?? [...fields.keys()].find((name) => !isTyped && !pairFields.includes(name));
  if (unused !== undefined) {
    warn(
      `the object is imported as one record, without ${quote(unused)} (--format json imports each member as a key)`,
    );
  }
  return true;
}

/** The members that a record may have, and the name of the first other one that is not null. */
function splitMembers(object: JsonText): {
  readonly fields: ReadonlyMap<string, Buffer>;
  readonly otherName: string | undefined;
} {
  const fields = new Map<string, Buffer>();
  let otherName: string | undefined;
  for (const { name, bytes } of membersOf(object)) {
    if (recordFields.has(normalizeName(name))) fields.set(normalizeName(name), bytes);
    else if (bytes.toString('latin1', 0, 4) !== 'null') otherName ??= name;
  }
  return { fields, otherName };
}
