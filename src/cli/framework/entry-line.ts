/**
 * The JSON line format of `entries`, `export` and `import`: `{key, token, tombstone, kind, value,
 * version, writeTime, expireTime}`. Keys use command-line syntax, and values match `get -o json`.
 * JSON that parsing would alter is also included verbatim as `text`. The parser ignores `token`.
 */
import { valueBytesMax } from '../../base/limits.ts';
import type { EntryResult, ImportedEntry, PlainValue } from '../../client/transport/responses.ts';
import { formatHexKey, formatKey, parseKey } from '../../config/key-spelling.ts';
import { parseVersion } from '../../model/version.ts';
import { formatTime, parseTime } from '../../runtime/format-time.ts';
import { jsonOf } from './key-value-output.ts';

/**
 * Marks ambiguous text keys in exports of the first release, where the number 7 and the text `7`
 * were different keys. Import still strips this prefix from export records, so keys that match it
 * are exported as hex.
 */
export const formerTextPrefix = /^text:(?=text:|hex:|\d{1,3}$)/;

/** Serializes an entry as one line. */
export function formatEntryLine(entry: EntryResult): string {
  return JSON.stringify(entryFields(entry));
}

/** The fields of an entry's line. */
export function entryFields(entry: EntryResult): Fields {
  const { value, version, token, writeTimeMs, expireTimeMs } = entry;
  const key = formatKey(entry.key);
  return {
    key: formerTextPrefix.test(key) ? formatHexKey(key) : key,
    token,
    tombstone: value === undefined,
    ...(value && jsonOf(value)),
    version,
    ...(writeTimeMs !== undefined && { writeTime: formatTime(writeTimeMs) }),
    ...(expireTimeMs !== undefined && { expireTime: formatTime(expireTimeMs) }),
  };
}

/**
 * Parses an entry, or returns the reason why it is invalid.
 *
 * @param mayBeLegacy whether the record may be from the first release, which escaped keys with `text:`.
 */
export function entryFromFields(fields: Fields, mayBeLegacy = true): ImportedEntry | string {
  const key = readKey(fields['key'], mayBeLegacy);
  if (key === undefined) return 'it has no key';
  const { version } = fields;
  if (typeof version !== 'string' || parseVersion(version) === undefined)
    return 'it has no version';
  const value = readValue(fields);
  if (typeof value === 'string') return value;
  const { expireTime } = fields;
  const expireTimeMs = typeof expireTime === 'string' ? parseTime(expireTime) : undefined;
  if (expireTime !== undefined && expireTimeMs === undefined) return 'its expireTime is not a time';
  const { writeTime } = fields;
  const writeTimeMs = typeof writeTime === 'string' ? parseTime(writeTime) : undefined;
  return { key, value, version, writeTimeMs, expireTimeMs };
}

export type Fields = Readonly<Record<string, unknown>>;

function readKey(spelling: unknown, mayBeLegacy: boolean) {
  try {
    if (typeof spelling !== 'string') return undefined;
    const text = mayBeLegacy ? spelling.replace(formerTextPrefix, '') : spelling;
    return text === spelling ? parseKey(spelling) : text;
  } catch {
    return undefined;
  }
}

/**
 * The value, `undefined` for a tombstone, or an error message. Corruption must never turn a value
 * into a tombstone or the reverse.
 */
function readValue(fields: Fields): PlainValue | undefined | string {
  const { tombstone, kind, value, text } = fields;
  if (tombstone === true) {
    const isBare = kind === undefined && value === undefined;
    return isBare ? undefined : 'it is a tombstone with a value';
  }
  if (tombstone !== false || value === undefined) return 'it has neither a value nor a tombstone';
  if (typeof kind !== 'string') return 'it has no kind';
  if (kind === 'json') return readJson(value, text);
  if (typeof value !== 'string') return `its value is not ${kind}`;
  if (kind === 'text') return { kind, text: value };
  if (kind !== 'bytes') return `it has the unknown kind ${kind}`;
  const bytes = parseBase64(value);
  return bytes === undefined ? 'its value is not base64' : { kind, bytes };
}

/** Removing `text` is no remedy, because only `text` has every digit of a long number. */
export const textDiffers = 'its value and text differ (make the same edit in both)';

/** `text` is what gets stored, so an edit of `value` alone would be lost. */
function readJson(json: unknown, text: unknown): PlainValue | string {
  try {
    const canonical = JSON.stringify(json);
    if (typeof text !== 'string') return { kind: 'json', json, text: canonical };
    if (text.length > valueBytesMax) return `its text exceeds the limit of ${valueBytesMax} bytes`;
    if (JSON.stringify(JSON.parse(text)) === canonical) return { kind: 'json', json, text };
    return textDiffers;
  } catch {
    return 'its JSON is invalid or nested too deeply';
  }
}

/** Decodes padded base64; `undefined` for anything else. */
export function parseBase64(text: unknown): Buffer | undefined {
  const bytes = typeof text === 'string' ? Buffer.from(text, 'base64') : undefined;
  return bytes?.toString('base64') === text ? bytes : undefined;
}
