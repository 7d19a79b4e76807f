/**
 * Checksums for the rows of the `meta` table.
 *
 * The CRC-32C of key and value is stored inside the value as 32 whitespace characters, a tab for 0 and a
 * line feed for 1. Release 0.1.0 stored these rows without a checksum. Such a row gets one when the
 * directory is opened.
 *
 * The `ring` row is compared byte for byte, so it is protected by a checksummed copy in a second row.
 */
import { asBuffer, encodeText } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { recordChecksum } from './checksum.ts';
import { collectRange, type Entry, type TableChange, type Tables } from './tables.ts';

const checksumLength = 32;
const checkpointRow = 'moved from the journal';
const ringRow = 'ring';
const ringCopyRow = 'ring copy';
const peerPrefix = 'peer/';
const jsonRows = [
  'identity',
  'tenures',
  'gc-votes',
  'rebuilding',
  'rebuild-progress',
  'compared-at',
];
/** Rows whose readers detect corruption themselves and fall back to a safe value. */
const recoverableRows = ['floors', 'promised', 'newest clock', 'rebuild-progress', 'compared-at'];
const knownRows = [...jsonRows, ...recoverableRows, checkpointRow, ringRow];

/** Key of the row that names the last journal frame included in the database. */
export const checkpointKey: Uint8Array = encodeText(checkpointRow);

/** Returns the changes that store a row with its checksum, or remove the row if `value` is `undefined`. */
export function metaChanges(
  key: Uint8Array,
  value: Uint8Array | undefined,
): readonly TableChange[] {
  if (latin1(key) === ringRow) {
    return [{ table: 'meta', key, value }, ...metaChanges(encodeText(ringCopyRow), value)];
  }
  return [{ table: 'meta', key, value: value && addChecksum(key, value) }];
}

/**
 * Reads a row that was stored with {@link metaChanges} or by an earlier release.
 *
 * @throws QuorateError CONFIGURATION if the row is corrupt.
 */
export function readMeta(tables: Pick<Tables, 'get'>, key: Uint8Array): Uint8Array | undefined {
  const stored = tables.get('meta', key);
  if (stored === undefined) return undefined;
  const value = verifiedValue({ key, value: stored });
  if (value === undefined) throw corruptRowError(latin1(key));
  return value;
}

/** Returns every row of the table as stored. */
export function metaRows(tables: Pick<Tables, 'visit'>): readonly Entry[] {
  return collectRange(tables, 'meta', { start: Buffer.of(), limit: Infinity, bytesMax: Infinity });
}

/** Returns the name of a corrupt row that the node cannot safely start with, if there is one. */
export function findCorruptRow(rows: readonly Entry[]): string | undefined {
  const corrupt = rows.find(isCorrupt);
  if (corrupt !== undefined) return latin1(corrupt.key);
  const [ring, copy, checkpoint] = [ringRow, ringCopyRow, checkpointRow].map((name) =>
    rows.find(({ key }) => latin1(key) === name),
  );
  // Release 0.1.0 wrote the last checkpoint, so it may have changed the ring row but not the copy.
  if (checkpoint !== undefined && !hasChecksum(checkpoint.value)) return undefined;
  if (copy === undefined) return undefined;
  return ring && addChecksum(copy.key, ring.value).equals(copy.value) ? undefined : ringRow;
}

/** Returns the changes that add a checksum to a row of an earlier release; none for any other row. */
export function upgradeRow({ key, value }: Entry): readonly TableChange[] {
  const name = latin1(key);
  const isMissing = name === ringRow || (usesInlineChecksum(name) && !hasChecksum(value));
  return isMissing ? metaChanges(key, value) : [];
}

function isCorrupt(row: Entry): boolean {
  const name = latin1(row.key);
  if (recoverableRows.includes(name) || name === ringRow) return false;
  if (usesInlineChecksum(name) || /[\t\n]{32}/.test(latin1(row.value))) {
    return verifiedValue(row) === undefined;
  }
  // A corrupt key would make a known row appear absent.
  return knownRows.some((known) => differsInOneByte(known, name));
}

function usesInlineChecksum(name: string): boolean {
  return [...jsonRows, checkpointRow, ringCopyRow].includes(name) || name.startsWith(peerPrefix);
}

function differsInOneByte(left: string, right: string): boolean {
  const differences = [...left].filter((character, at) => character !== right[at]);
  return left.length === right.length && differences.length === 1;
}

/** Returns the value without its checksum, or `undefined` if the row is corrupt. */
function verifiedValue({ key, value: stored }: Entry): Uint8Array | undefined {
  if (!hasChecksum(stored)) return isWellFormed(latin1(key), stored) ? stored : undefined;
  const end = checksumOffset(key, stored);
  const value = Buffer.concat([stored.subarray(0, end - checksumLength), stored.subarray(end)]);
  return addChecksum(key, value).equals(stored) ? value : undefined;
}

/** Checks the syntax of a row that has no checksum. */
function isWellFormed(name: string, value: Uint8Array): boolean {
  const text = asBuffer(value).toString();
  // In data format 1, a peer row holds only a data id.
  if (name.startsWith(peerPrefix)) return /^[0-9a-f]+ |^[0-9a-f]{32}$/.test(text);
  if (!jsonRows.includes(name)) return true;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Values without a checksum are either shorter than one, or text without tabs and line feeds. */
function hasChecksum(stored: Uint8Array): boolean {
  return stored.length >= checksumLength && /[\t\n]/.test(latin1(stored));
}

function addChecksum(key: Uint8Array, value: Uint8Array): Buffer {
  const bits = recordChecksum(key, value).toString(2).padStart(checksumLength, '0');
  const whitespace = encodeText(bits.replaceAll('0', '\t').replaceAll('1', '\n'));
  const offset = checksumOffset(key, value);
  return Buffer.concat([value.subarray(0, offset), whitespace, value.subarray(offset)]);
}

/** A peer row tolerates whitespace only after its first field, a number; other rows at their end. */
function checksumOffset(key: Uint8Array, value: Uint8Array): number {
  return latin1(key).startsWith(peerPrefix) ? asBuffer(value).indexOf(' ') : value.length;
}

function latin1(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1');
}

function corruptRowError(row: string): QuorateError {
  const message = `Metadata row ${JSON.stringify(row)} is corrupt: start this node once with --rebuild --join HOST:PORT`;
  return new QuorateError('CONFIGURATION', { row }, message);
}
