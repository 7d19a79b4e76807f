/** Reads one JSON record: from an export, `list -o json`, or a `{"key", "value"}` pair. */
import { decodeText } from '../../../base/bytes.ts';
import { valueBytesMax } from '../../../base/limits.ts';
import { quote } from '../../../base/quote.ts';
import type { ImportedEntry, PlainValue } from '../../../client/transport/responses.ts';
import { hasTooManyElements } from '../../../model/json-weight.ts';
import { entryFromFields, type Fields } from '../../framework/entry-line.ts';
import { expiryFields, normalizeName, readExpiry } from './expiry.ts';
import { exportFormat, hasChecksum, isEdited } from './export-format.ts';
import {
  newEntry,
  notUtf8,
  noVersion,
  type ReadContext,
  tooLong,
  UnreadableInput,
} from './import-item.ts';
import { type JsonText, membersOf } from './json-members.ts';
import { recordBytesMax } from './lines.ts';

const valueTooLong = `its value exceeds the limit of ${valueBytesMax} bytes`;
const notJson = 'it is not valid JSON';

/** Parses a JSON object, or returns the reason why the bytes are not one. */
export function parseRecord(bytes: Buffer | undefined): Fields | string {
  const parsed = parseBounded(bytes);
  if (typeof parsed === 'string' && parsed !== notJson) return parsed;
  const json = typeof parsed === 'string' ? undefined : parsed.json;
  const isObject = typeof json === 'object' && json !== null && !Array.isArray(json);
  return isObject ? (json as Fields) : 'it is not a JSON object';
}

/** A JSON string as a text value, and any other JSON as a JSON value with its numbers as written. */
function parseValue(bytes: Buffer): PlainValue | string {
  const parsed = parseBounded(bytes);
  if (typeof parsed === 'string') return parsed;
  const { json, text } = parsed;
  if (typeof json === 'string') return { kind: 'text', text: json };
  // Minifying escapes takes memory in proportion to their number.
  if (text.length > 4 * valueBytesMax) return valueTooLong;
  return { kind: 'json', json, text: minify(text) };
}

function minify(json: string): string {
  let isInString = false;
  return json.replace(/\\.|"|\s+/g, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' ? token : '';
  });
}

function parseBounded(bytes: Buffer | undefined): { json: unknown; text: string } | string {
  if (bytes === undefined || bytes.length > recordBytesMax) return tooLong;
  if (hasTooManyElements(bytes)) return valueTooLong;
  const text = decodeText(bytes);
  if (text === undefined) return notUtf8;
  try {
    return { json: JSON.parse(text), text };
  } catch {
    return notJson;
  }
}

/** The entry in a record, the reason why it is invalid, or `undefined` for an empty export's line. */
export function readRecord(
  fields: Fields,
  source: JsonText,
  context: ReadContext,
): ImportedEntry | string | undefined {
  context.totals.add(fields);
  if (hasChecksum(fields) && !('key' in fields) && 'total' in fields) return undefined;
  if ('tombstone' in fields || hasChecksum(fields)) return readExported(fields, source, context);
  const hasKind = ['text', 'json', 'bytes'].some((kind) => fields['kind'] === kind);
  if (!hasKind && fields['found'] !== false) return readPair(fields, source, context);
  // A list reorders and rounds JSON, so its values must not reuse their versions.
  return entryFromFields({ ...fields, tombstone: !hasKind, version: noVersion });
}

function readExported(
  fields: Fields,
  { line }: JsonText,
  context: ReadContext,
): ImportedEntry | string {
  const { format, version = noVersion } = fields;
  if (typeof format === 'number' && format > exportFormat) {
    throw new UnreadableInput(
      `line ${line} has export format ${format}, which needs a newer release`,
    );
  }
  const entry = entryFromFields({ ...fields, version });
  if (typeof entry === 'string') return entry;
  if (!hasChecksum(fields) && version !== noVersion) {
    context.warn('records without checksums cannot be checked for edits or truncation');
  }
  if (!isEdited(fields)) return entry;
  if (!context.acceptsEdits) {
    return 'its checksum does not match (import edited records with --as-new --overwrite)';
  }
  context.warn(
    `some records were edited or corrupted after the export, the first on line ${line}`,
    'edits',
  );
  return entry;
}

function readPair(fields: Fields, source: JsonText, context: ReadContext): ImportedEntry | string {
  const members = new Map<string, Buffer>();
  for (const { name, bytes } of membersOf(source)) {
    const normalized = normalizeName(name);
    if (members.has(normalized)) return `it repeats the field ${quote(name)}`;
    if (['key', 'value', ...expiryFields].includes(normalized)) members.set(normalized, bytes);
    else if (fields[name] !== null) context.warn(`the field ${quote(name)} is ignored`);
  }
  const expiry = readExpiry((name) => scalarText(members.get(name)), context.nowMs);
  if (typeof expiry === 'string') return expiry;
  return pairEntry(scalarText(members.get('key')), members.get('value'), expiry);
}

/** The entry for a key and the JSON text of its value, or the reason why it is invalid. */
export function pairEntry(
  key: string | undefined,
  json: Buffer | undefined,
  expireTimeMs?: number,
): ImportedEntry | string {
  if (!key) return 'it names no key';
  const value = json === undefined ? 'it has no value' : parseValue(json);
  return typeof value === 'string' ? value : newEntry(key, value, expireTimeMs);
}

/** The text of a JSON string or number. */
export function scalarText(json: Buffer | undefined): string | undefined {
  const value = json && parseValue(json);
  if (typeof value !== 'object' || value.kind === 'bytes') return undefined;
  return value.kind === 'text' || typeof value.json === 'number' ? value.text : undefined;
}
