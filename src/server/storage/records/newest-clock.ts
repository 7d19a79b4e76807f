import { encodeText } from '../../../base/bytes.ts';
import { clockAtMs, laterClock } from '../../../model/version.ts';
import type { TableChange, Tables } from '../tables/tables.ts';
import { decodeVersion, encodeRecord } from './record-format.ts';

/**
 * An upper bound on the clocks of everything that is, ever was or is about to be in the table
 * `data`. It outlives the process as a mark in the table `meta`, up to half a second ahead of what
 * it covers, so that few stores have to raise it; those write the higher mark in their own
 * transaction.
 */
export class NewestClock {
  #clock: bigint | undefined;
  #mark: bigint;

  /** If there are records but no readable mark, nobody knows what was there. */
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

  /** A version is to be stored. @returns what has to become durable with it, if anything has. */
  cover(clock: bigint): TableChange | undefined {
    if (this.#clock === undefined) return undefined;
    this.#clock = laterClock(this.#clock, clock);
    if (clock <= this.#mark) return undefined;
    // Not from the clock to be stored, which may be older than what the forgotten mark covered.
    this.#mark = this.#clock + aheadBy;
    const version = { clock: this.#mark, node: 'mark' };
    return {
      table: 'meta',
      key: markKey,
      value: encodeRecord(markKey, { version, value: undefined }),
    };
  }

  /** A write has failed, perhaps with the mark: the next store writes it again. */
  forgetMark(): void {
    this.#mark = 0n;
  }
}

const markKey: Uint8Array = encodeText('newest clock');
const aheadBy = clockAtMs(500);
