import {
  isRecord,
  layOutRecord,
  recordIn,
  sumBytes,
  versionIn,
} from '../../../model/record-layout.ts';
import type { Version } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { recordChecksum } from '../tables/checksum.ts';

/**
 * Records as bytes, as `record-layout.ts` has them, with the checksum that LMDB does not have. It includes
 * the key, so a record that turns up under another key is damaged too.
 */
export function encodeRecord(key: Uint8Array, record: VersionedValue): Uint8Array {
  const bytes = layOutRecord(record);
  bytes.writeUInt32BE(recordChecksum(key, bytes, sumBytes), 0);
  return bytes;
}

/**
 * The record in bytes that were stored under a key, or `undefined` if they are damaged. Its value
 * is a view of those bytes, not a copy.
 */
export function decodeRecord(key: Uint8Array, bytes: Uint8Array): VersionedValue | undefined {
  return isIntact(key, bytes) ? recordIn(bytes) : undefined;
}

/**
 * The version of the record in bytes that were stored under a key, or `undefined` if they are
 * damaged. The whole record is checked; only its value is not decoded.
 */
export function decodeVersion(key: Uint8Array, bytes: Uint8Array): Version | undefined {
  return isIntact(key, bytes) ? versionIn(bytes) : undefined;
}

/** Whether bytes are what was stored under a key. */
export function isIntact(key: Uint8Array, bytes: Uint8Array): boolean {
  if (bytes.length < sumBytes) return false;
  const sum = ((bytes[0] ?? 0) << 24) | ((bytes[1] ?? 0) << 16) | ((bytes[2] ?? 0) << 8);
  const isSame = (sum | (bytes[3] ?? 0)) >>> 0 === recordChecksum(key, bytes, sumBytes);
  return isSame && isRecord(bytes);
}
