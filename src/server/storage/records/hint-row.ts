import { asBuffer, decodeText, encodeText } from '../../../base/bytes.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { recordChecksum } from '../tables/checksum.ts';
import { decodeRecord, encodeRecord } from './record-format.ts';

/**
 * A row of the `hints` table. The row key is the target's name, a zero byte and an 8-byte sequence
 * number, so a target's hints are adjacent and ordered by age. The value is:
 *
 *     offset  bytes
 *     0       4      CRC-32C of the row key and the remaining fields before the record
 *     4       1      format, 1
 *     5       8      when the key's first hint was stored, in Unix milliseconds
 *     13      2      length n of the key
 *     15      n      the key
 *     15+n           the record as in `record-format.ts`, with its own checksum
 *
 * Numbers are big-endian. The separate checksums keep target and key readable if only the record is
 * corrupt.
 */
export interface HintRow {
  readonly target: string;
  readonly sequence: number;
  readonly key: Uint8Array;
  readonly storedAtMs: number;
  /** `undefined` if the record is corrupt. */
  readonly record: VersionedValue | undefined;
}

export function hintRowKey(target: string, sequence: number): Uint8Array {
  const name = encodeText(target);
  const bytes = Buffer.alloc(name.length + 1 + sequenceBytes);
  bytes.set(name);
  bytes.writeBigUInt64BE(BigInt(sequence), name.length + 1);
  return bytes;
}

/** Encodes the value of a {@link HintRow}. */
export function encodeHint(
  rowKey: Uint8Array,
  key: Uint8Array,
  storedAtMs: number,
  record: VersionedValue,
): Uint8Array {
  const recordOffset = keyOffset + key.length;
  const encoded = encodeRecord(key, record);
  const bytes = Buffer.allocUnsafe(recordOffset + encoded.length);
  bytes[formatOffset] = format;
  bytes.writeBigUInt64BE(BigInt(Math.max(0, Math.floor(storedAtMs))), storedAtOffset);
  bytes.writeUInt16BE(key.length, keyLengthOffset);
  bytes.set(key, keyOffset);
  bytes.writeUInt32BE(recordChecksum(rowKey, bytes.subarray(formatOffset, recordOffset)), 0);
  bytes.set(encoded, recordOffset);
  return bytes;
}

/** Decodes a row without copying; `undefined` if its key or header is corrupt. */
export function decodeHint(rowKey: Uint8Array, value: Uint8Array): HintRow | undefined {
  const bytes = asBuffer(value);
  if (bytes.length < keyOffset || bytes[formatOffset] !== format) return undefined;
  const recordOffset = keyOffset + bytes.readUInt16BE(keyLengthOffset);
  if (recordOffset > bytes.length) return undefined;
  const sum = recordChecksum(rowKey, bytes.subarray(formatOffset, recordOffset));
  if (bytes.readUInt32BE(0) !== sum) return undefined;
  const nameLength = rowKey.length - 1 - sequenceBytes;
  const key = bytes.subarray(keyOffset, recordOffset);
  return {
    target: decodeText(rowKey.subarray(0, nameLength)) ?? '',
    sequence: Number(asBuffer(rowKey).readBigUInt64BE(nameLength + 1)),
    key,
    storedAtMs: Number(bytes.readBigUInt64BE(storedAtOffset)),
    record: decodeRecord(key, bytes.subarray(recordOffset)),
  };
}

const sequenceBytes = 8;
const format = 1;
const formatOffset = 4;
const storedAtOffset = 5;
const keyLengthOffset = 13;
const keyOffset = 15;
