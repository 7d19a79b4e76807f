import { encodeText } from '../base/bytes.ts';

/** A key as text or bytes. */
export type KeySpelling = string | Uint8Array;

/** The bytes that a key has in the cluster. Text is encoded as UTF-8. */
export function keyBytes(key: KeySpelling): Uint8Array {
  return typeof key === 'string' ? encodeText(key) : key;
}
