import type { Token } from '../../model/partitioner.ts';
import type { RingView } from '../../model/ring.ts';
import { clockAtMs, compareVersions, newerVersion, thresholdVersion } from '../../model/version.ts';
import { isAbsentBefore, madeAt, type VersionedValue } from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { VersionDifference } from '../protocol/repair-messages.ts';
import { type ReplicaReply, type ReplicaRequest, refused } from '../protocol/replica-messages.ts';
import type { Storage } from '../storage/records/storage.ts';
import { isCorruptionError, visibleVersion } from '../storage/records/visible-version.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';

/** The dependencies of a replica's read path. */
export interface ReplicaReadsContext extends NodeContext {
  readonly storage: Storage;
  readonly gcThresholds: GcThresholdStore;
}

type CompareRequest = Extract<ReplicaRequest, { readonly operation: 'compare' }>;
/** A read of one key. */
export type ReplicaReadRequest = Extract<
  ReplicaRequest,
  { readonly operation: 'read-value' | 'read-version' | 'query-version' }
>;

type ReadReply = Extract<ReplicaReply, { readonly outcome: 'ok' }>;

/**
 * How far ahead of its own time a replica reports its newest clock. A coordinator that is 250 ms
 * behind can still follow, since a version may be 500 ms ahead. A single key that is further ahead
 * must not hold up all others.
 */
const reportedAheadMsMax = 200;

/**
 * Serves single-key reads.
 *
 * A token's GC threshold is the clock below which its tombstones may have been purged. A record that was
 * deleted or expired below it is collected: reads ignore it, even if it is still stored. An absent key is
 * reported with the threshold as its version, which stands in for any purged tombstone.
 */
export class ReplicaReads {
  readonly #clock: Clock;
  readonly #ring: RingView;
  readonly #storage: Storage;
  readonly #gcThresholds: GcThresholdStore;
  readonly #node: string;

  constructor(context: ReplicaReadsContext) {
    this.#clock = context.clock;
    this.#ring = context.ring;
    this.#storage = context.storage;
    this.#gcThresholds = context.gcThresholds;
    this.#node = context.node;
  }

  /** An upper bound on the clocks of all versions here; refused if unknown or too far ahead. */
  newestClock(): ReplicaReply {
    const clockMs = this.#clock.realtimeMs();
    const clock = this.#storage.newestClock();
    if (clock === undefined || clock > clockAtMs(clockMs + reportedAheadMsMax)) {
      return refused('not-now');
    }
    return { outcome: 'ok', version: thresholdVersion(clock), record: undefined, clockMs };
  }

  /**
   * Reads a key.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  read(token: Token, { operation, key }: ReplicaReadRequest): ReadReply {
    const clockMs = this.#clock.realtimeMs();
    const threshold = thresholdVersion(this.#gcThresholds.gcThresholdOf(token));
    if (operation === 'read-value') {
      const record = this.#visible(token, this.#storage.get(key));
      return { outcome: 'ok', version: record?.version ?? threshold, record, clockMs };
    }
    if (operation === 'query-version') {
      const newest = this.#storage.newestVersionOf(key);
      // A conditional write normally keeps the clock of the version that it replaces, and increments
      // `number`. Snapshot restore requires a put to be later than every write that it replaces, so the
      // write time counts too.
      const record = newest?.number === undefined ? undefined : this.#storage.get(key);
      const made = record && thresholdVersion(madeAt(record));
      const version = newerVersion(newerVersion(newest, made), threshold);
      return { outcome: 'ok', version, record: undefined, clockMs };
    }
    const version = visibleVersion(this.#storage, key, this.#gcThresholds.gcThresholdOf(token));
    return { outcome: 'ok', version, record: undefined, clockMs };
  }

  /**
   * Reports the keys whose local version differs from the one that a read returned. Skips keys that
   * this node does not own, corrupt records, and newer versions that are still being flushed.
   *
   * Only a handoff sends an epoch. It deletes its copy unless the key is reported, so a version that is
   * still being flushed does not count for it.
   */
  compare({ compared, epoch }: CompareRequest): ReplicaReply {
    const differences: VersionDifference[] = [];
    const newestOf = (key: Uint8Array) =>
      epoch === undefined ? this.#storage.newestVersionOf(key) : undefined;
    for (const [index, { key, version }] of compared.entries()) {
      const token = this.#ring.current.partitioner.tokenOf(key);
      if (!this.#ring.current.holds(this.#node, token)) continue;
      try {
        // The versions usually match, which the in-memory version shows without a disk read.
        const newest = newestOf(key);
        if (version !== undefined && compareVersions(newest, version) === 0) continue;
        const held = this.read(token, { operation: 'read-version', key }).version;
        const order = compareVersions(held, version);
        if (order > 0 || (order < 0 && compareVersions(newest, version) < 0)) {
          differences.push({ index, version: held });
        }
      } catch (error: unknown) {
        if (!isCorruptionError(error)) throw error;
      }
    }
    return { outcome: 'compared', differences };
  }

  #visible(token: Token, record: VersionedValue | undefined): VersionedValue | undefined {
    return record !== undefined && this.#isCollected(token, record) ? undefined : record;
  }

  #isCollected(token: Token, record: VersionedValue): boolean {
    return isAbsentBefore(record, this.#gcThresholds.gcThresholdOf(token));
  }
}
