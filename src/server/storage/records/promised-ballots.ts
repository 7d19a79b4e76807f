import { assert } from '../../../base/assert.ts';
import { bytesToMapKey, encodeText } from '../../../base/bytes.ts';
import { defaultCapacity } from '../../../base/capacity-limits.ts';
import { boundRenewal } from '../../../base/limits.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { clockAtMs, compareVersions, laterClock, type Version } from '../../../model/version.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { LingeringTimer } from '../../../runtime/lingering-timer.ts';
import type { Tables } from '../tables/tables.ts';
import { decodeVersion, encodeRecord } from './record-format.ts';

/**
 * The highest Paxos ballot that this replica has promised for each key.
 *
 * Per-key promises live in memory. Only a high-water mark above all of them is persisted, in the
 * `meta` table, and after a restart every key counts as promised up to that mark. Promising too
 * much is always safe. The mark runs 500 ms ahead, so a promise rarely waits for a flush.
 *
 * Eviction works the same way: every key counts as promised up to the highest evicted ballot.
 */
export class PromisedBallots {
  readonly #tables: Tables;
  readonly #renewals: LingeringTimer;
  readonly #recent: RecentMap<Version>;
  /** The ballot that counts as promised for every key. */
  #all: Version;
  /** The durable high-water mark. */
  #durable: bigint;
  /** The highest clock promised or covered. */
  #latest = 0n;
  #writing: MarkWrite | undefined;

  /**
   * @param latest an upper bound on the promises of previous runs, used if the mark is corrupt.
   * @param recentMax minimum number of promises retained before eviction.
   */
  constructor(
    tables: Tables,
    clock: Clock,
    latest: bigint,
    recentMax = defaultCapacity.promisedBallotsMax,
  ) {
    this.#tables = tables;
    this.#renewals = new LingeringTimer(clock, boundRenewal, (idleMs) =>
      this.#renew(this.#latest + clockAtMs(Math.floor(idleMs))),
    );
    this.#recent = new RecentMap(recentMax, (ballot) => {
      if (compareVersions(ballot, this.#all) > 0) this.#all = ballot;
    });
    const bytes = tables.get('meta', markKey);
    this.#durable = bytes === undefined ? 0n : (decodeVersion(markKey, bytes)?.clock ?? latest);
    this.#all = { clock: this.#durable, node: '' };
  }

  /** An upper bound on the ballots that previous runs promised or accepted. */
  get all(): bigint {
    return this.#all.clock;
  }

  /**
   * A tight upper bound on all promised ballots. The mark is also a bound, but it lies in the
   * future, so a node that adopted it would reject every ballot for a while.
   */
  get bound(): bigint {
    return laterClock(this.#latest, this.#all.clock);
  }

  /** The greatest ballot that counts as promised for a key. */
  of(key: Uint8Array): Version {
    const promised = this.recentOf(key);
    return compareVersions(promised, this.#all) > 0 && promised !== undefined
      ? promised
      : this.#all;
  }

  /** The last ballot that was promised for the key itself, unless it has been evicted. */
  recentOf(key: Uint8Array): Version | undefined {
    return this.#recent.get(bytesToMapKey(key));
  }

  /**
   * Records a higher promise immediately. The acceptor must not reply until the mark covers it.
   *
   * @returns the flush to wait for, which may reject with StorageError; `undefined` if there is
   * none.
   */
  promise(key: Uint8Array, ballot: Version): Promise<void> | undefined {
    const mapKey = bytesToMapKey(key);
    assert(compareVersions(ballot, this.#recent.get(mapKey)) >= 0, 'a promise never decreases');
    this.#recent.set(mapKey, ballot);
    // If the mark already covers the ballot, do not raise it ahead of time here: that flush would delay the
    // accept that follows. The accept calls `cover`, and raises the mark in its own flush.
    return ballot.clock < this.#durable ? this.#note(ballot.clock) : this.cover(ballot.clock);
  }

  /**
   * Makes the durable mark exceed ("cover") a clock. It starts a write early, once less than half of the
   * mark's lead remains. @returns the flush to wait for; `undefined` if the clock is already covered.
   */
  cover(clock: bigint): Promise<void> | undefined {
    this.#note(clock);
    const writing = this.#renew(clock);
    if (writing === undefined || clock < this.#durable) return undefined;
    if (clock < writing.clock) return writing.written;
    return writing.written.then(() => this.cover(clock));
  }

  /** Treats every key as promised up to a clock, when the actual promises are unknown. */
  async raiseAll(clock: bigint): Promise<void> {
    if (clock <= this.#all.clock) return;
    this.#all = { clock, node: '' };
    await this.cover(clock);
  }

  stop(): void {
    this.#renewals.stop();
  }

  #note(clock: bigint): undefined {
    this.#latest = laterClock(this.#latest, clock);
    this.#renewals.noteUse();
  }

  /** Raises the mark unless it is well ahead of a clock. @returns the write in progress, if needed. */
  #renew(clock: bigint): MarkWrite | undefined {
    const hasHeadroom = clock + aheadBy / 2n < this.#durable;
    if (hasHeadroom) return undefined;
    // One write serves every waiter. If it served only the oldest, the mark would fall behind on a slow disk.
    return this.#writing ?? this.#write(laterClock(clock, this.#latest) + aheadBy);
  }

  #write(clock: bigint): MarkWrite {
    const version = { clock: laterClock(clock, this.#durable), node: 'mark' };
    const value = encodeRecord(markKey, { version, value: undefined });
    const written = this.#tables.write([{ table: 'meta', key: markKey, value }]).then(
      () => {
        this.#durable = version.clock;
        this.#writing = undefined;
      },
      (error: unknown) => {
        this.#writing = undefined;
        throw error;
      },
    );
    // An early refresh has no waiter. The tables report the disk failure themselves.
    written.catch(() => undefined);
    this.#writing = { clock: version.clock, written };
    return this.#writing;
  }
}

interface MarkWrite {
  readonly clock: bigint;
  readonly written: Promise<void>;
}

const markKey: Uint8Array = encodeText('promised');
const aheadBy = clockAtMs(500);
