import { asBuffer, decodeText, encodeText } from '../../../base/bytes.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { recordChecksum } from '../tables/checksum.ts';
import { decodeRecord, encodeRecord } from './record-format.ts';

/**
 * A hint as one row of the table `hints`. The rows of one target stand together, the oldest first:
 * the key of a row is the target's name, a zero byte, and a number of 8 bytes. Its value:
 *
 *     offset  bytes
 *     0       4      CRC-32C of the row's key and of everything below up to the record
 *     4       1      format, 1
 *     5       8      when the first version was kept, in milliseconds since 1970
 *     13      2      length n of the key
 *     15      n      the key
 *     15+n           the record as in `record-format.ts`, with its own checksum
 *
 * Numbers are big-endian. If only the record is damaged, target and key can still be told.
 */
export interface HintRow {
  readonly target: string;
  readonly sequence: number;
  readonly key: Uint8Array;
  readonly keptAtMs: number;
  /** `undefined` if it is damaged. */
  readonly record: VersionedValue | undefined;
}

/** The key of a row. */
export function hintRowKey(target: string, sequence: number): Uint8Array {
  const name = encodeText(target);
  const bytes = Buffer.alloc(name.length + 1 + sequenceBytes);
  bytes.set(name);
  bytes.writeBigUInt64BE(BigInt(sequence), name.length + 1);
  return bytes;
}

/** The value of a row. */
export function encodeHint(
  rowKey: Uint8Array,
  key: Uint8Array,
  keptAtMs: number,
  record: VersionedValue,
): Uint8Array {
  const recordOffset = keyOffset + key.length;
  const encoded = encodeRecord(key, record);
  const bytes = Buffer.allocUnsafe(recordOffset + encoded.length);
  bytes[formatOffset] = format;
  bytes.writeBigUInt64BE(BigInt(Math.max(0, Math.floor(keptAtMs))), keptAtOffset);
  bytes.writeUInt16BE(key.length, keyLengthOffset);
  bytes.set(key, keyOffset);
  bytes.writeUInt32BE(recordChecksum(rowKey, bytes.subarray(formatOffset, recordOffset)), 0);
  bytes.set(encoded, recordOffset);
  return bytes;
}

/** What a row holds, as views of its bytes; `undefined` if more than its record is damaged. */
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
    keptAtMs: Number(bytes.readBigUInt64BE(keptAtOffset)),
    record: decodeRecord(key, bytes.subarray(recordOffset)),
  };
}

const sequenceBytes = 8;
const format = 1;
const formatOffset = 4;
const keptAtOffset = 5;
const keyLengthOffset = 13;
const keyOffset = 15;
