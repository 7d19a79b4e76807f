import { bytesToMapKey, encodeText } from '../../../base/bytes.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { clockAtMs, compareVersions, laterClock, type Version } from '../../../model/version.ts';
import type { Tables } from '../tables/tables.ts';
import { decodeVersion, encodeRecord } from './record-format.ts';

/**
 * The greatest ballot that this replica has promised for each key. Promises live in memory; what
 * outlives the process is one mark in the table `meta`, a clock above all of them. After a restart every
 * key counts as promised up to the mark. It is kept half a second ahead, so a promise seldom waits for a
 * flush.
 *
 * For the same reason promises may be forgotten for want of room: then every key counts as promised up
 * to the greatest of those.
 */
export class Promises {
  readonly #tables: Tables;
  readonly #recent: RecentMap<Version>;
  /** Every key is promised up to here. */
  #all: Version;
  /** The mark on the disk. */
  #durable: bigint;
  /** The latest clock that the mark had to pass. */
  #latest = 0n;
  #writing: { readonly clock: bigint; readonly written: Promise<void> } | undefined;

  /**
   * @param latest a clock that no former run of the process can have promised more than: every key counts
   * as promised up to there if the mark is damaged.
   * @param recentMax how many promises are remembered at least.
   */
  constructor(tables: Tables, latest: bigint, recentMax: number = recentMaxDefault) {
    this.#tables = tables;
    this.#recent = new RecentMap(recentMax, (ballot) => {
      if (compareVersions(ballot, this.#all) > 0) this.#all = ballot;
    });
    const bytes = tables.get('meta', markKey);
    this.#durable = bytes === undefined ? 0n : (decodeVersion(markKey, bytes)?.clock ?? latest);
    this.#all = { clock: this.#durable, node: '' };
  }

  /** The clock up to which a former run of the process may have promised and accepted. */
  get all(): bigint {
    return this.#all.clock;
  }

  /**
   * A clock that no ballot which was promised is newer than. The mark would be one too, but it is ahead of the
   * time: a node that counts everything as promised up to there would refuse all votes for a while.
   */
  get bound(): bigint {
    return laterClock(this.#latest, this.#all.clock);
  }

  /** The greatest ballot that counts as promised for a key. */
  of(key: Uint8Array): Version {
    const promised = this.#recent.get(bytesToMapKey(key));
    return compareVersions(promised, this.#all) > 0 && promised !== undefined
      ? promised
      : this.#all;
  }

  /**
   * Promises a ballot, greater than the one before, at once. It may be told as soon as it outlives the
   * process.
   *
   * @returns what settles then; `undefined` if that is so now.
   * @throws StorageError by the promise.
   */
  promise(key: Uint8Array, ballot: Version): Promise<void> | undefined {
    this.#recent.set(bytesToMapKey(key), ballot);
    return this.cover(ballot.clock);
  }

  /** Makes the mark pass a clock; the same as {@link promise} otherwise. */
  cover(clock: bigint): Promise<void> | undefined {
    this.#latest = laterClock(this.#latest, clock);
    const isCovered = clock < this.#durable;
    const isEnough = clock + aheadBy / 2n < this.#durable;
    if (isEnough) return undefined;
    const writing = this.#writing ?? this.#write(clock + aheadBy);
    if (isCovered) return undefined;
    if (clock < writing.clock) return writing.written;
    return writing.written.then(() => this.cover(clock));
  }

  /** Counts every key as promised up to a clock: what was promised is not known. */
  async raiseAll(clock: bigint): Promise<void> {
    if (clock <= this.#all.clock) return;
    this.#all = { clock, node: '' };
    await this.cover(clock);
  }

  #write(clock: bigint) {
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
    // Whoever needs it sees the failure; without anybody it is the disk's, which is reported elsewhere.
    written.catch(() => undefined);
    this.#writing = { clock: version.clock, written };
    return this.#writing;
  }
}

const markKey: Uint8Array = encodeText('promised');
const aheadBy = clockAtMs(500);
const recentMaxDefault = 32 * 1024;
