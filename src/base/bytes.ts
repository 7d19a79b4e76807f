/**
 * Byte strings: comparing them, and converting them to text and back. Keys are always compared as
 * bytes, because that is the order of storage and scans. Ring placement is up to the partitioner.
 */

const encoder = new TextEncoder();
const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The same bytes as a Buffer, without a copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * The same bytes in memory of exactly their size, for whatever outlives a request. A view retains its
 * whole message, and a small result of `Buffer.from`, `concat` or `allocUnsafe` retains a block of
 * Node's buffer pool, which has up to 64 KiB.
 *
 * @returns a Buffer for a Buffer. It may be `bytes` itself, so it is no protection against changes.
 */
export function ownedBytes<Bytes extends Uint8Array>(bytes: Bytes): Bytes {
  if (bytes.length > onHeapBytesMax && bytes.length === bytes.buffer.byteLength) return bytes;
  // Unlike a Buffer's own `slice`, this one copies.
  return Uint8Array.prototype.slice.call(bytes) as Bytes;
}

/** V8 keeps arrays up to this size on its heap. Reading their `buffer` costs more than a copy. */
const onHeapBytesMax = 64;

/** Encodes text as UTF-8. */
export function encodeText(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Decodes UTF-8, or returns `undefined` if the bytes are not valid UTF-8. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Compares byte by byte, a prefix first: negative, 0 or positive. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  // Most keys differ within a few bytes, where a loop is faster than a native call.
  for (let at = 0; at < Math.min(length, loopBytesMax); at++) {
    const order = (left[at] ?? 0) - (right[at] ?? 0);
    if (order !== 0) return order;
  }
  return length <= loopBytesMax ? left.length - right.length : Buffer.compare(left, right);
}

const loopBytesMax = 32;

/** The smallest key greater than this one. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Uint8Array.of(0)]);
}

/** Bytes as text that can be the key of a Map: one character each, in the same order. */
export function bytesToMapKey(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1');
}

/** The inverse of {@link bytesToMapKey}. */
export function mapKeyToBytes(mapKey: string): Uint8Array {
  return Buffer.from(mapKey, 'latin1');
}

/** Formats bytes as lower-case hexadecimal digits. */
export function formatHex(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex');
}

/** Parses hexadecimal digits of either case, or returns `undefined` for any other text. */
export function parseHex(text: string): Uint8Array | undefined {
  if (text.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(text)) return undefined;
  return Buffer.from(text, 'hex');
}

/** Whether `bytes` begins with `prefix`. */
export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (bytes[at] !== prefix[at]) return false;
  return true;
}
