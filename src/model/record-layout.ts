import { assert } from '../base/assert.ts';
import { asBuffer } from '../base/bytes.ts';
import { nodeNameAt, nodeNameBytes } from './node-names.ts';
import { clockMax, type Version } from './version.ts';
import {
  droppedValue,
  expiringValue,
  type Origin,
  type Value,
  type ValueKind,
  type VersionedValue,
} from './versioned-value.ts';

/**
 * Encodes a record in the format used on disk and in list responses between nodes:
 *
 *     offset  bytes
 *     0       4      CRC-32C of the key and of everything after these four bytes
 *     4       1      format, 1
 *     5       1      flags: bits 0 to 2 the kind (0 tombstone, 1 text, 2 bytes, 3 JSON,
 *                    4 a value that expired and whose bytes were dropped), bit 3
 *                    whether an expiry follows, bit 4 whether an origin does, the others 0
 *     6       8      clock of the version
 *     14      1      length n of the node's name
 *     15      n      the node's name, UTF-8
 *     15+n    8      only with bit 3: time of expiry in milliseconds since 1970
 *     then    25+m   only with bit 4, the origin of a conditional write: 8 bytes each for the
 *                    version's number, `madeAt` and `keyAbsentSince` (all ones if unset); 1 byte for the
 *                    length m of the request id; the id
 *     then           the value to the end
 *
 * Numbers are big-endian. The storage layer fills in the checksum. Any other layout, including a later
 * format, is treated as corrupt, so read support must ship before a new format is written.
 */
export function serializeRecord({ version, value, origin }: VersionedValue): Buffer {
  const name = nodeNameBytes(version.node);
  assert(name.length <= nameBytesMax, 'the name of a node fits a record');
  const expireTimeMs = value?.expireTimeMs;
  const expiryOffset = nameOffset + name.length;
  const originOffset = expiryOffset + (expireTimeMs === undefined ? 0 : expiryBytes);
  const valueOffset =
    originOffset + (origin === undefined ? 0 : originBytes + origin.requestId.length);
  const bytes = Buffer.allocUnsafe(valueOffset + (value?.bytes.length ?? 0));
  const kind = kindOf(value);
  const flags =
    (expireTimeMs === undefined ? 0 : expiryFlag) | (origin === undefined ? 0 : originFlag);
  bytes.writeUInt32BE(0, 0);
  bytes[sumBytes] = format;
  bytes[flagsOffset] = kind | flags;
  writeUint64(bytes, clockOffset, version.clock);
  bytes[nameLengthOffset] = name.length;
  bytes.set(name, nameOffset);
  if (expireTimeMs !== undefined) writeUint64(bytes, expiryOffset, BigInt(expireTimeMs));
  if (origin !== undefined) writeOrigin(bytes, originOffset, version, origin);
  if (value !== undefined) bytes.set(value.bytes, valueOffset);
  return bytes;
}

function kindOf(value: Value | undefined): number {
  if (value === undefined) return tombstoneKind;
  return value.isDropped ? droppedKind : kinds.indexOf(value.kind);
}

function writeOrigin(bytes: Buffer, offset: number, version: Version, origin: Origin): void {
  const { madeAt, keyAbsentSince = clockMax, requestId } = origin;
  assert(version.number !== undefined, 'the version of a conditional write has a number');
  writeUint64(bytes, offset, BigInt(version.number));
  writeUint64(bytes, offset + 8, madeAt);
  writeUint64(bytes, offset + 16, keyAbsentSince);
  bytes[offset + originBytes - 1] = requestId.length;
  for (let at = 0; at < requestId.length; at++)
    bytes[offset + originBytes + at] = requestId.charCodeAt(at);
}

/** Decodes bytes that satisfy {@link isRecord}. The value is a view, not a copy. */
export function recordIn(bytes: Uint8Array): VersionedValue {
  const version = versionIn(bytes);
  const flags = bytes[flagsOffset] ?? 0;
  const offset = nameEndOf(bytes);
  const kind = kinds[flags & kindMask];
  const expireTimeMs = expireTimeIn(bytes);
  const valueFrom = (start: number) => {
    if (kind === undefined) {
      const isDropped = (flags & kindMask) === droppedKind;
      return isDropped ? droppedValue(expireTimeMs ?? 0) : undefined;
    }
    return expiringValue({ kind, bytes: bytes.subarray(start) }, expireTimeMs);
  };
  const end = offset + (expireTimeMs === undefined ? 0 : expiryBytes);
  if ((flags & originFlag) === 0) return { version, value: valueFrom(end) };
  return { version, value: valueFrom(valueStartOf(bytes)), origin: readOrigin(bytes, end) };
}

function readOrigin(view: Uint8Array, offset: number): Origin {
  const bytes = asBuffer(view);
  const idOffset = offset + originBytes;
  const keyAbsentSince = readUint64(bytes, offset + 16);
  return {
    madeAt: readUint64(bytes, offset + 8),
    requestId: bytes.toString('latin1', idOffset, idOffset + (bytes[idOffset - 1] ?? 0)),
    keyAbsentSince: keyAbsentSince === clockMax ? undefined : keyAbsentSince,
  };
}

/** Decodes only the version from bytes that satisfy {@link isRecord}. */
export function versionIn(bytes: Uint8Array): Version {
  const nameEnd = nameEndOf(bytes);
  const clock = readUint64(bytes, clockOffset);
  const node = nodeNameAt(bytes, nameOffset, nameEnd);
  const offset = numberOffsetOf(bytes);
  if (offset === undefined) return { clock, node };
  return { clock, node, number: Number(readUint64(bytes, offset)) };
}

/** Where the number of a version begins; `undefined` if it has none. */
export function numberOffsetOf(bytes: Uint8Array): number | undefined {
  const flags = bytes[flagsOffset] ?? 0;
  if ((flags & originFlag) === 0) return undefined;
  return nameEndOf(bytes) + ((flags & expiryFlag) === 0 ? 0 : expiryBytes);
}

/**
 * Copies the bytes that uniquely identify a record's version.
 *
 * @returns the end offset in `target`, at most {@link versionBytesMax} past `at`.
 */
export function copyVersion(record: Uint8Array, target: Uint8Array, at: number): number {
  const flags = record[flagsOffset] ?? 0;
  const nameEnd = nameEndOf(record);
  let end = at;
  target[end++] = flags & originFlag;
  for (let from = clockOffset; from < nameEnd; from++) target[end++] = record[from] ?? 0;
  const numberOffset = numberOffsetOf(record);
  if (numberOffset === undefined) return end;
  for (let from = numberOffset; from < numberOffset + 8; from++) target[end++] = record[from] ?? 0;
  return end;
}

/** When the value of a record expires, in milliseconds since 1970; `undefined` for never. */
export function expireTimeIn(bytes: Uint8Array): number | undefined {
  if (((bytes[flagsOffset] ?? 0) & expiryFlag) === 0) return undefined;
  return Number(readUint64(bytes, nameEndOf(bytes)));
}

export function isTombstone(bytes: Uint8Array): boolean {
  return ((bytes[flagsOffset] ?? 0) & ~originFlag) === tombstoneKind;
}

/** Whether a record is a tombstone, or a value that had expired by a Unix time. */
export function isGoneBy(bytes: Uint8Array, timeMs: number): boolean {
  if (((bytes[flagsOffset] ?? 0) & expiryFlag) === 0) return isTombstone(bytes);
  return millisecondsAt(bytes, nameEndOf(bytes), expiryBytes) <= timeMs;
}

/** The milliseconds of a record's `absentSince`, without decoding it; infinite if it is lasting. */
export function absentSinceMsIn(bytes: Uint8Array): number {
  if (isLasting(bytes)) return Number.POSITIVE_INFINITY;
  const originOffset = numberOffsetOf(bytes);
  const madeAtOffset = originOffset === undefined ? clockOffset : originOffset + 8;
  const madeAtMs = millisecondsAt(bytes, madeAtOffset, clockMsBytes);
  if (((bytes[flagsOffset] ?? 0) & expiryFlag) === 0) return madeAtMs;
  return Math.max(madeAtMs, millisecondsAt(bytes, nameEndOf(bytes), expiryBytes));
}

function millisecondsAt(bytes: Uint8Array, offset: number, length: number): number {
  let timeMs = 0;
  for (let at = offset; at < offset + length; at++) timeMs = timeMs * 256 + (bytes[at] ?? 0);
  return timeMs;
}

/** Whether the flags and lengths are consistent, which a valid checksum does not prove. */
export function isRecord(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  if (end - start < nameOffset || bytes[start + sumBytes] !== format) return false;
  const flags = bytes[start + flagsOffset] ?? 0;
  const valueStart = valueStartOf(bytes, start);
  if ((flags & ~originFlag) === tombstoneKind) return end === valueStart;
  if ((flags & ~originFlag) === (droppedKind | expiryFlag)) return end === valueStart;
  const isKnown = kinds[flags & kindMask] !== undefined && flags < 2 * originFlag;
  return isKnown && end >= valueStart;
}

/** The offset of the value of the record at `start`. */
export function valueStartOf(bytes: Uint8Array, start = 0): number {
  const flags = bytes[start + flagsOffset] ?? 0;
  let offset = start + nameOffset + (bytes[start + nameLengthOffset] ?? 0);
  if ((flags & expiryFlag) !== 0) offset += expiryBytes;
  if ((flags & originFlag) === 0) return offset;
  offset += originBytes;
  return offset + (bytes[offset - 1] ?? 0);
}

/** Whether the record that begins at `start` has a value that never expires. */
export function isLasting(bytes: Uint8Array, start = 0): boolean {
  return kinds[(bytes[start + flagsOffset] ?? 0) & ~originFlag] !== undefined;
}

/** Whether the record at `start` is a value with neither an expiry nor an origin. */
export function isPlain(bytes: Uint8Array, start: number): boolean {
  return kinds[bytes[start + flagsOffset] ?? 0] !== undefined;
}

/** The kind of the value of the record that begins at `start`; `undefined` if it has none. */
export function kindIn(bytes: Uint8Array, start: number): ValueKind | undefined {
  return kinds[(bytes[start + flagsOffset] ?? 0) & kindMask];
}

function nameEndOf(bytes: Uint8Array): number {
  return nameOffset + (bytes[nameLengthOffset] ?? 0);
}

/** Uses a DataView because Buffer's 64-bit methods allocate several intermediate bigints. */
export function writeUint64(bytes: Uint8Array, offset: number, number: bigint): void {
  wordView.setBigUint64(0, number);
  for (let at = 0; at < word.length; at++) bytes[offset + at] = word[at] ?? 0;
}

function readUint64(bytes: Uint8Array, offset: number): bigint {
  for (let at = 0; at < word.length; at++) word[at] = bytes[offset + at] ?? 0;
  return wordView.getBigUint64(0);
}

const word = new Uint8Array(8);
const wordView = new DataView(word.buffer);

/** The length of the leading checksum. */
export const sumBytes = 4;
const format = 1;
const flagsOffset = 5;
/** The clock of a version has eight bytes, of which the first six are its milliseconds. */
export const clockOffset = 6;
const clockMsBytes = 6;
export const nameLengthOffset = 14;
export const nameOffset = 15;
const nameBytesMax = 255;
export const versionBytesMax = 18 + nameBytesMax;
const expiryBytes = 8;
/** Without the request's id. */
const originBytes = 25;

const tombstoneKind = 0;
/** A kind's number is its index. */
const kinds: readonly (ValueKind | undefined)[] = [undefined, 'text', 'bytes', 'json'];
const droppedKind = 4;
const kindMask = 0b111;
const expiryFlag = 0b1000;
const originFlag = 0b10000;
