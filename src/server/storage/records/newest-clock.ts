import { encodeText } from '../../../base/bytes.ts';
import { clockAtMs, laterClock } from '../../../model/version.ts';
import type { TableChange, Tables } from '../tables/tables.ts';
import { decodeVersion, encodeRecord } from './record-format.ts';

/**
 * An upper bound on the clocks of all records ever written to the `data` table, including writes in
 * flight. It is persisted as a high-water mark in the `meta` table. The mark runs up to 500 ms
 * ahead, so few writes have to raise it, and those do so in their own transaction.
 */
export class NewestClock {
  #clock: bigint | undefined;
  #mark: bigint;

  /** The bound is unknown if the mark is corrupt, or missing although records exist. */
  constructor(tables: Tables) {
    const bytes = tables.get('meta', markKey);
    if (bytes === undefined) this.#clock = tables.count('data') === 0 ? 0n : undefined;
    else this.#clock = decodeVersion(markKey, bytes)?.clock;
    this.#mark = this.#clock ?? 0n;
  }

  /** `undefined` if it is not known. */
  get clock(): bigint | undefined {
    return this.#clock;
  }

  /**
   * Raises the bound for a write. @returns a change to commit with that write, if one is needed.
   */
  cover(clock: bigint): TableChange | undefined {
    if (this.#clock === undefined) return undefined;
    this.#clock = laterClock(this.#clock, clock);
    if (clock <= this.#mark) return undefined;
    // Start from the bound: after `forgetMark`, `clock` may be below the mark on disk.
    this.#mark = this.#clock + aheadBy;
    const version = { clock: this.#mark, node: 'mark' };
    return {
      table: 'meta',
      key: markKey,
      value: encodeRecord(markKey, { version, value: undefined }),
    };
  }

  /** Makes the next write persist the mark again, because a failed write may have carried it. */
  forgetMark(): void {
    this.#mark = 0n;
  }
}

const markKey: Uint8Array = encodeText('newest clock');
/** The most by which the stored mark exceeds the newest record. */
export const markAheadMs = 500;
const aheadBy = clockAtMs(markAheadMs);
