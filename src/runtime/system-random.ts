import { randomFillSync } from 'node:crypto';
import type { Random } from './random.ts';

/** Randomness from the operating system. */
export class SystemRandom implements Random {
  /** Buffered, because fetching a few random bytes costs as much as fetching many. */
  readonly #bytes = Buffer.alloc(1_024);
  #used = this.#bytes.length;

  fraction(): number {
    return Math.random();
  }

  uint64(): bigint {
    if (this.#used === this.#bytes.length) {
      randomFillSync(this.#bytes);
      this.#used = 0;
    }
    this.#used += 8;
    return this.#bytes.readBigUInt64BE(this.#used - 8);
  }
}
