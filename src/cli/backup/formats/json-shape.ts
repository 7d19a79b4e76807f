/** Decides whether a lone JSON object is one record, or settings with a key for each member. */
import { quote } from '../../../base/quote.ts';
import { parseVersion } from '../../../model/version.ts';
import { expiryFields, normalizeName } from './expiry.ts';
import { UnreadableInput } from './import-item.ts';
import { type JsonText, membersOf } from './json-members.ts';
import { isValueKind, pairFields, quorateFields, scalarText } from './json-record.ts';

const recordFields = new Set([...quorateFields.map(normalizeName), ...pairFields]);

/** @throws UnreadableInput if the object may be either, or is not valid JSON. */
export function isLoneRecord(object: JsonText): boolean {
  const { fields, otherName } = splitMembers(object);
  const has = (name: string): boolean => fields.has(name);
  const isFlag = (name: string): boolean => /^(true|false)$/.test(String(fields.get(name)));
  // The only line of an empty export.
  if (!has('key')) return has('format') && String(fields.get('total')).includes('"checksum"');
  const hasVersion = parseVersion(scalarText(fields.get('version')) ?? '') !== undefined;
  if (hasVersion || isFlag('found') || isFlag('tombstone')) return true;
  if (!has('value')) {
    if (otherName === undefined && expiryFields.some(has)) throw ambiguous('without a value');
    return false;
  }
  const isTyped = isValueKind(scalarText(fields.get('kind')));
  const unused =
    otherName ?? [...fields.keys()].find((name) => !isTyped && !pairFields.includes(name));
  if (unused !== undefined) throw ambiguous(`with the extra field ${quote(unused)}`);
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

function ambiguous(detail: string): UnreadableInput {
  return new UnreadableInput(
    `it may be one record ${detail} (--format jsonl), or settings with a key for each member (--format json)`,
  );
}
