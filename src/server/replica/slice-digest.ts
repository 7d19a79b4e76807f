import { createHash } from 'node:crypto';
import { keyBytesMax } from '../../base/limits.ts';
import { copyVersion, versionBytesMax } from '../../model/record-layout.ts';

/**
 * A digest of keys and their versions, equal for two replicas only if they hold the same. They are joined
 * in a buffer first, since a call of the hash costs more than a key.
 */
export class SliceDigest {
  readonly #hash = createHash('sha256');
  readonly #joined = Buffer.allocUnsafe(joinedBytes);
  #end = 0;

  /** @param record as it is stored. */
  add(key: Uint8Array, record: Uint8Array): void {
    if (this.#end + entryBytesMax > joinedBytes) this.#flush();
    const keyStart = copyVersion(record, this.#joined, this.#end + lengthBytes);
    this.#joined.writeUInt16BE(key.length, this.#end);
    this.#joined.set(key, keyStart);
    this.#end = keyStart + key.length;
  }

  /** The digest of all that was added; add nothing after it. */
  end(): Uint8Array {
    this.#flush();
    return this.#hash.digest().subarray(0, digestBytes);
  }

  #flush(): void {
    this.#hash.update(this.#joined.subarray(0, this.#end));
    this.#end = 0;
  }
}

/** The length of a digest. */
const digestBytes = 16;
const lengthBytes = 2;
const entryBytesMax = lengthBytes + versionBytesMax + keyBytesMax;
const joinedBytes = 16 * 1024;
