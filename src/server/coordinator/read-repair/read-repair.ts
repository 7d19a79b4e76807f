import { compareVersions, type Version } from '../../../model/version.ts';
import { recordOfFloor, type VersionedValue } from '../../../model/versioned-value.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { ReplicaDirectory } from '../../protocol/ports.ts';
import type { ComparedVersion } from '../../protocol/repair-messages.ts';
import { RecentComparisons } from './recent-comparisons.ts';

/** What a read has found. */
export interface ReadFinding {
  readonly key: Uint8Array;
  /** The newest record in the answers; `undefined` if there was none. */
  readonly newest: VersionedValue | undefined;
  /** A node that holds it. */
  readonly holder: string | undefined;
  /** The nodes that answered with an older version and have not been sent the newest. */
  readonly stale: readonly string[];
  /** The nodes that did not answer. */
  readonly unheard: readonly string[];
  /** All replicas that answer reads. */
  readonly readable: readonly string[];
}

/** How many records a node sends at once. */
const repairsInFlightMax = 256;
/** How many keys are queued for or in comparison with one replica. */
const comparedMax = 4_096;
/** How many keys a message has at most. */
const batchMax = 256;
/** How long a key waits for others to be sent with it. */
const patienceMs = 100;
/** How long comparing keys or sending a record may take. */
const repairTimeoutMs = 2_000;

/** A version to compare a replica's with. */
interface Comparison extends ComparedVersion {
  readonly holder: string | undefined;
  readonly readable: readonly string[];
  /** Whether another replica was found to hold this version. */
  readonly isSecond: boolean;
}

/** The keys to compare with one replica. */
interface Comparisons {
  waiting: Comparison[];
  underWay: number;
  lately: RecentComparisons;
}

/**
 * Updates stale replicas after a read has been answered, always with the version they missed, never
 * with a new one.
 *
 * Replicas that answered the read with an older version are sent the newest at once. The others are
 * sent the version that the read returned, many keys in one message, and report differences, of
 * which there are nearly always none. A replica that is behind gets the record; if one is ahead,
 * the other replicas are compared with its version, once. Recent comparisons are not repeated.
 *
 * Repairs have a small budget and are the first work to be dropped under load: the next read of the
 * key gets another chance.
 */
export class ReadRepair {
  readonly #clock: Clock;
  readonly #replicas: ReplicaDirectory;
  readonly #comparisons = new Map<string, Comparisons>();
  #repairsInFlight = 0;
  #sent = 0;
  #isStopped = false;

  constructor(clock: Clock, replicas: ReplicaDirectory) {
    this.#clock = clock;
    this.#replicas = replicas;
  }

  /** How many records were sent to replicas that were behind. */
  get sent(): number {
    return this.#sent;
  }

  /** Drops what waits to be compared: this node's own disk is about to be closed. */
  stop(): void {
    this.#isStopped = true;
  }

  /** A replica is back, perhaps without what it had: its comparisons no longer hold. */
  forget(node: string): void {
    this.#of(node).lately = new RecentComparisons();
  }

  /** Repairs the stale replicas of a read, and soon compares those that did not answer. */
  heal({ key, newest, holder, stale, unheard, readable }: ReadFinding): void {
    if (newest !== undefined) for (const node of stale) this.#spread(node, key, newest);
    const comparison = { key, version: newest?.version, holder, readable, isSecond: false };
    for (const node of unheard) this.#compare(node, comparison);
  }

  #of(node: string): Comparisons {
    let comparisons = this.#comparisons.get(node);
    if (comparisons === undefined) {
      comparisons = { waiting: [], underWay: 0, lately: new RecentComparisons() };
      this.#comparisons.set(node, comparisons);
    }
    return comparisons;
  }

  #compare(node: string, comparison: Comparison): void {
    const comparisons = this.#of(node);
    const { waiting, underWay, lately } = comparisons;
    if (waiting.length + underWay >= comparedMax) return;
    const { key, version } = comparison;
    if (version !== undefined && !lately.isNew(key, version, this.#clock.monotonicMs())) return;
    waiting.push(comparison);
    if (waiting.length === batchMax) this.#sendWaiting(node, comparisons);
    else if (waiting.length === 1) {
      this.#clock.schedule(patienceMs, () => {
        if (comparisons.waiting === waiting) this.#sendWaiting(node, comparisons);
      });
    }
  }

  #sendWaiting(node: string, comparisons: Comparisons): void {
    if (this.#isStopped) return;
    const compared = comparisons.waiting;
    comparisons.waiting = [];
    comparisons.underWay += compared.length;
    const request = { operation: 'compare', compared } as const;
    this.#replicas.clientOf(node).send(request, this.#deadlineMs(), (reply) => {
      comparisons.underWay -= compared.length;
      if (reply.outcome !== 'compared') return this.forget(node);
      for (const { index, version } of reply.differences) {
        const comparison = compared[index];
        if (comparison === undefined) continue;
        comparisons.lately.forget(comparison.key);
        this.#settle(node, comparison, version);
      }
    });
  }

  #settle(node: string, comparison: Comparison, held: Version | undefined): void {
    if (compareVersions(held, comparison.version) < 0) return this.#bring(node, comparison);
    // The read or its comparisons have seen all replicas: what is newer still was written since.
    if (comparison.isSecond) return;
    const { key, readable } = comparison;
    const second = { key, version: held, holder: node, readable, isSecond: true };
    for (const other of readable) if (other !== node) this.#compare(other, second);
  }

  /** Fetches the record and sends it to a replica that is behind. */
  #bring(node: string, { key, version, holder }: Comparison): void {
    const floor = recordOfFloor(version);
    if (floor !== undefined) return this.#spread(node, key, floor);
    if (holder === undefined || !this.#takeBudget()) return;
    const request = { operation: 'read-value', key } as const;
    this.#replicas.clientOf(holder).send(request, this.#deadlineMs(), (reply) => {
      this.#repairsInFlight--;
      if (reply.outcome !== 'ok') return;
      const record = reply.record ?? recordOfFloor(reply.version);
      if (record !== undefined) this.#spread(node, key, record);
    });
  }

  #spread(node: string, key: Uint8Array, record: VersionedValue): void {
    if (!this.#replicas.takesWrites(node) || !this.#takeBudget()) return;
    this.#sent++;
    const request = { operation: 'spread', key, record } as const;
    this.#replicas.clientOf(node).send(request, this.#deadlineMs(), () => {
      this.#repairsInFlight--;
    });
  }

  #takeBudget(): boolean {
    if (this.#repairsInFlight >= repairsInFlightMax) return false;
    this.#repairsInFlight++;
    return true;
  }

  #deadlineMs(): number {
    return this.#clock.monotonicMs() + repairTimeoutMs;
  }
}
