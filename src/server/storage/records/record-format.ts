import {
  isRecord,
  recordIn,
  serializeRecord,
  sumBytes,
  versionIn,
} from '../../../model/record-layout.ts';
import type { Version } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { recordChecksum } from '../tables/checksum.ts';

/**
 * Encodes a record (see `record-layout.ts`) with a checksum, since LMDB has none. The checksum
 * covers the key, so a record found under the wrong key is detected as corrupt.
 */
export function encodeRecord(key: Uint8Array, record: VersionedValue): Uint8Array {
  const bytes = serializeRecord(record);
  bytes.writeUInt32BE(recordChecksum(key, bytes, sumBytes), 0);
  return bytes;
}

/** Decodes a record without copying its value; `undefined` if it is corrupt. */
export function decodeRecord(key: Uint8Array, bytes: Uint8Array): VersionedValue | undefined {
  return isIntact(key, bytes) ? recordIn(bytes) : undefined;
}

/** Verifies the whole record but decodes only its version; `undefined` if it is corrupt. */
export function decodeVersion(key: Uint8Array, bytes: Uint8Array): Version | undefined {
  return isIntact(key, bytes) ? versionIn(bytes) : undefined;
}

/** Verifies a record's checksum and layout. */
export function isIntact(key: Uint8Array, bytes: Uint8Array): boolean {
  if (bytes.length < sumBytes) return false;
  const sum = ((bytes[0] ?? 0) << 24) | ((bytes[1] ?? 0) << 16) | ((bytes[2] ?? 0) << 8);
  const isSame = (sum | (bytes[3] ?? 0)) >>> 0 === recordChecksum(key, bytes, sumBytes);
  return isSame && isRecord(bytes);
}
