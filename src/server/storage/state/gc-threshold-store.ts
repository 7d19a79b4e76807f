import { assert } from '../../../base/assert.ts';
import { asBuffer, encodeText } from '../../../base/bytes.ts';
import type { Token } from '../../../model/partitioner.ts';
import { laterClock } from '../../../model/version.ts';
import { GcThresholds, noThresholds, thresholdsBytes } from '../../protocol/gc-thresholds.ts';
import { checksum } from '../tables/checksum.ts';
import type { Tables } from '../tables/tables.ts';

/**
 * Persists the two per-token clocks of tombstone GC.
 *
 * - The closed timestamp: the replica rejects older versions that it does not already have.
 * - The GC threshold: older tombstones may have been purged, so an absent key reports the
 *   threshold as its version. TombstoneGc ensures that it never exceeds the closed timestamp of any
 *   replica of the token. It never decreases while the node holds the token.
 *
 * Changes are written in call order, after all earlier record writes. A closed timestamp applies
 * immediately, since rejecting too much is safe. A threshold applies only once it is durable.
 */
export class GcThresholdStore {
  readonly #tables: Tables;
  #thresholds: GcThresholds = noThresholds;
  #closedTimestamps: GcThresholds = noThresholds;
  #newest: GcThresholds = noThresholds;

  /** A corrupt row is treated as absent, because the peers also know the thresholds. */
  constructor(tables: Tables) {
    this.#tables = tables;
    const bytes = tables.get('meta', thresholdsKey);
    const clocks = bytes?.subarray(checksumBytes);
    if (bytes === undefined || clocks?.length !== 2 * thresholdsBytes) return;
    if (asBuffer(bytes).readUInt32BE(0) !== checksum(clocks)) return;
    this.#thresholds = GcThresholds.fromBytes(clocks.subarray(0, thresholdsBytes));
    this.#closedTimestamps = GcThresholds.fromBytes(clocks.subarray(thresholdsBytes));
    this.#newest = this.#thresholds;
  }

  /**
   * The GC thresholds, including those not yet durable. If a write failed on a full disk, the next
   * write persists them.
   */
  get newest(): GcThresholds {
    return this.#newest;
  }

  /** The GC thresholds that reads report. */
  get durable(): GcThresholds {
    return this.#thresholds;
  }

  get closedTimestamps(): GcThresholds {
    return this.#closedTimestamps;
  }

  gcThresholdOf(token: Token): bigint {
    return this.#thresholds.of(token);
  }

  closedTimestampOf(token: Token): bigint {
    return this.#closedTimestamps.of(token);
  }

  /** Whether a GC round has closed a timestamp for the token and its outcome is not yet applied. */
  isRoundPending(token: Token): boolean {
    return this.closedTimestampOf(token) > this.gcThresholdOf(token);
  }

  /**
   * Durably sets the closed timestamps of the given tokens.
   *
   * @throws StorageError.
   */
  setClosedTimestamps(tokens: Iterable<Token>, clockOf: (token: Token) => bigint): Promise<void> {
    this.#closedTimestamps = this.#closedTimestamps.with(tokens, (token) => {
      const clock = clockOf(token);
      assert(clock >= this.#newest.of(token), 'a closed timestamp is never below the GC threshold');
      return clock;
    });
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
   * Initializes newly acquired tokens with no GC threshold and the other replicas' closed
   * timestamps.
   *
   * @throws StorageError.
   */
  begin(tokens: readonly Token[], closedTimestampOf: (token: Token) => bigint): Promise<void> {
    this.#newest = this.#newest.with(tokens, () => 0n);
    this.#thresholds = this.#thresholds.with(tokens, () => 0n);
    return this.setClosedTimestamps(tokens, closedTimestampOf);
  }

  /**
   * Durably raises the GC thresholds of the given tokens, never lowering one.
   *
   * @throws StorageError.
   */
  raise(tokens: Iterable<Token>, clockOf: (token: Token) => bigint): Promise<void> {
    const newest = this.#newest;
    const raised = newest.with(tokens, (token) => laterClock(newest.of(token), clockOf(token)));
    this.#newest = raised;
    return this.#write().then(() => {
      this.#thresholds = this.#thresholds.latest(raised);
    });
  }

  #write(): Promise<void> {
    const clocks = Buffer.concat([this.#newest.toBytes(), this.#closedTimestamps.toBytes()]);
    const value = Buffer.concat([Buffer.alloc(checksumBytes), clocks]);
    value.writeUInt32BE(checksum(clocks));
    return this.#tables.write([{ table: 'meta', key: thresholdsKey, value }]);
  }
}

const checksumBytes = 4;
/** Key of the `meta` row that holds both clocks. */
export const thresholdsKey: Uint8Array = encodeText('floors');
