import { asBuffer, encodeText } from '../../../base/bytes.ts';
import type { Token } from '../../../model/partitioner.ts';
import { laterClock } from '../../../model/version.ts';
import { GcThresholds, noThresholds, thresholdsBytes } from '../../protocol/gc-thresholds.ts';
import { checksum } from '../tables/checksum.ts';
import type { Tables } from '../tables/tables.ts';

/**
 * Two clocks for each token of one node, durable in the table `meta`.
 *
 * Below the **seal** nothing changes any more: older versions that are not held yet are refused.
 * Below the **floor** tombstones may be gone: a key that is absent is answered with the floor as
 * its version. A floor is never above the seal of any replica of its token, and never goes down;
 * TombstoneGc guarantees that.
 *
 * Changes are written in the order of the calls, and after all stores begun before them. A seal
 * applies from the call on, since refusing too much does no harm; a floor once it is durable.
 */
export class GcThresholdStore {
  readonly #tables: Tables;
  #floors: GcThresholds = noThresholds;
  #seals: GcThresholds = noThresholds;
  /** The floors, with those on their way to the disk. */
  #newest: GcThresholds = noThresholds;

  /** Damaged bytes count as none: the peers know that there were floors. */
  constructor(tables: Tables) {
    this.#tables = tables;
    const bytes = tables.get('meta', thresholdsKey);
    const clocks = bytes?.subarray(checksumBytes);
    if (bytes === undefined || clocks?.length !== 2 * thresholdsBytes) return;
    if (asBuffer(bytes).readUInt32BE(0) !== checksum(clocks)) return;
    this.#floors = GcThresholds.fromBytes(clocks.subarray(0, thresholdsBytes));
    this.#seals = GcThresholds.fromBytes(clocks.subarray(thresholdsBytes));
    this.#newest = this.#floors;
  }

  /**
   * The floors of all tokens, with those on their way to the disk, even if it was full: the next
   * write takes them along.
   */
  get newest(): GcThresholds {
    return this.#newest;
  }

  get seals(): GcThresholds {
    return this.#seals;
  }

  gcThresholdOf(token: Token): bigint {
    return this.#floors.of(token);
  }

  closedTimestampOf(token: Token): bigint {
    return this.#seals.of(token);
  }

  /**
   * Sets the seals of some tokens. Settles when they are durable.
   *
   * @throws StorageError.
   */
  seal(tokens: Iterable<Token>, clockOf: (token: Token) => bigint): Promise<void> {
    this.#seals = this.#seals.with(tokens, clockOf);
    return this.#write();
  }

  /**
   * Resolves once all earlier writes are durable, by queueing the unchanged row behind them.
   *
   * @throws StorageError.
   */
  flushBarrier(): Promise<void> {
    return this.#write();
  }

  /**
   * Begins with tokens that this node has just got: they have no floor yet, and the seals of the others.
   *
   * @throws StorageError.
   */
  begin(tokens: readonly Token[], closedTimestampOf: (token: Token) => bigint): Promise<void> {
    this.#newest = this.#newest.with(tokens, () => 0n);
    this.#floors = this.#floors.with(tokens, () => 0n);
    return this.seal(tokens, closedTimestampOf);
  }

  /**
   * Raises the floors of some tokens that are lower. Settles when they are durable.
   *
   * @throws StorageError.
   */
  raise(tokens: Iterable<Token>, clockOf: (token: Token) => bigint): Promise<void> {
    const newest = this.#newest;
    const raised = newest.with(tokens, (token) => laterClock(newest.of(token), clockOf(token)));
    this.#newest = raised;
    return this.#write().then(() => {
      this.#floors = this.#floors.latest(raised);
    });
  }

  #write(): Promise<void> {
    const clocks = Buffer.concat([this.#newest.toBytes(), this.#seals.toBytes()]);
    const value = Buffer.concat([Buffer.alloc(checksumBytes), clocks]);
    value.writeUInt32BE(checksum(clocks));
    return this.#tables.write([{ table: 'meta', key: thresholdsKey, value }]);
  }
}

const checksumBytes = 4;
/** Their key in the table `meta`. */
export const thresholdsKey: Uint8Array = encodeText('floors');
