import { crc32c } from '@node-rs/crc32';

/**
 * CRC-32C (Castagnoli). Detects every error burst of up to 32 bits and misses one in 2^32 other
 * errors. It is not cryptographic.
 */
export function checksum(bytes: Uint8Array): number {
  return crc32c(bytes);
}

/**
 * The checksum of a key concatenated with its record.
 *
 * A native call costs as much as checksumming 300 bytes in JavaScript, so short inputs use
 * slicing-by-8 instead (Kounavis and Berry, "Novel Table Lookup-Based Algorithms for
 * High-Performance CRC Generation", 2008).
 *
 * @param from offset of the first record byte to include.
 */
export function recordChecksum(key: Uint8Array, record: Uint8Array, from = 0): number {
  if (key.length + record.length > shortBytesMax) {
    return crc32c(from === 0 ? record : record.subarray(from), crc32c(key));
  }
  return ~update(update(-1, key, 0), record, from) >>> 0;
}

const shortBytesMax = 400;

function update(before: number, bytes: Uint8Array, from: number): number {
  let sum = before;
  let at = from;
  for (const end = bytes.length - 7; at < end; at += 8) {
    sum ^= wordAt(bytes, at);
    sum =
      entryOf(7, sum) ^
      entryOf(6, sum >>> 8) ^
      entryOf(5, sum >>> 16) ^
      entryOf(4, sum >>> 24) ^
      entryOf(3, bytes[at + 4]) ^
      entryOf(2, bytes[at + 5]) ^
      entryOf(1, bytes[at + 6]) ^
      entryOf(0, bytes[at + 7]);
  }
  for (; at < bytes.length; at++) sum = entryOf(0, sum ^ (bytes[at] ?? 0)) ^ (sum >>> 8);
  return sum;
}

/** Reads a little-endian 32-bit word. */
function wordAt(bytes: Uint8Array, at: number): number {
  const [first = 0, second = 0] = [bytes[at], bytes[at + 1]];
  return first | (second << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}

/** The CRC contribution of a byte that is followed by `bytesAfter` more bytes. */
function entryOf(bytesAfter: number, byte = 0): number {
  return table[(bytesAfter << 8) | (byte & 0xff)] ?? 0;
}

const polynomial = 0x82f6_3b78;
const table = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte++) {
  let sum = byte;
  for (let bit = 0; bit < 8; bit++) sum = (sum & 1) === 0 ? sum >>> 1 : (sum >>> 1) ^ polynomial;
  table[byte] = sum;
}
for (let at = 256; at < table.length; at++) {
  const sum = table[at - 256] ?? 0;
  table[at] = entryOf(0, sum) ^ (sum >>> 8);
}
