import { RecentMap } from '../../base/recent-map.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';
import { isMet, type Quorum } from '../protocol/quorum-tally.ts';
import type { ChangePosition } from '../protocol/watch-messages.ts';

/**
 * Decides which keys a feed reads and which watchers receive each result. Pure: Feed passes in the
 * replicas' reports, performs the reads and returns their results.
 *
 * One replica's report is not yet an event: the write may have reached no other replica and may
 * vanish. Once a majority reports the same version, no later read can miss it, so it can be
 * delivered. If that takes too long, a QUORUM read completes the write. A key stays pending until
 * the reported version or a newer one has been read, so that no write completes unnoticed. The key
 * is then **settled**.
 *
 * The core remembers the version of every live key and of recently deleted ones. This suppresses
 * duplicate and out-of-order events, and lets a replica with a gap in its change log resynchronize
 * by listing its versions.
 *
 * Each joining watcher starts a **generation**. It receives no result that was requested in an
 * earlier generation, because it may have seen a newer version through another node.
 */
export class FeedCore {
  readonly #quorumsOf: (mapKey: string) => readonly Quorum[];
  readonly #present = new Map<string, KnownState>();
  readonly #deleted = new RecentMap<KnownState>(deletedKeysMax);
  /** Unsettled keys, oldest first. */
  readonly #pending = new Map<string, PendingKey>();
  /** The pending keys that can be read without waiting for more reports. */
  readonly #ready = new Set<string>();
  /**
   * The pending keys of each replica or watcher, oldest first. A replica's entries carry the
   * position of the poll that reported them.
   */
  readonly #pendingBy = new Map<Requester, Map<string, ChangePosition | undefined>>();
  #generation = 0;

  /** @param quorumsOf returns the majority quorums of a key. */
  constructor(quorumsOf: (mapKey: string) => readonly Quorum[]) {
    this.#quorumsOf = quorumsOf;
  }

  get generation(): number {
    return this.#generation;
  }

  /** Begins a generation. */
  join(): number {
    return ++this.#generation;
  }

  /** Records a version that a replica reported to a poll sent in `generation`. */
  hear(node: string, name: VersionReport, generation: number, nowMs: number): void {
    const { mapKey, version } = name;
    if (compareVersions(this.#knownOf(mapKey)?.version, version) >= 0) return;
    const open = this.#ensurePending(mapKey, nowMs);
    const order = compareVersions(version, open.version);
    if (order > 0) {
      open.version = version;
      open.outline = name.outline;
      open.by = [node];
      open.generation = generation;
    } else if (order === 0 && !open.by.includes(node)) {
      open.by.push(node);
      open.generation = Math.min(open.generation, generation);
    }
    this.#track(node, mapKey, name.since);
    if (this.#hasMajority(mapKey, open)) this.#ready.add(mapKey);
  }

  /**
   * Records a version from a replica's full listing. If the feed knows a newer one, that may have
   * been deleted and garbage-collected since, so the key is read again.
   */
  reportListed(node: string, name: VersionReport, generation: number, nowMs: number): void {
    const known = this.#present.get(name.mapKey);
    if (known !== undefined && compareVersions(known.version, name.version) > 0) {
      this.want(node, name.mapKey, nowMs);
    } else this.hear(node, name, generation, nowMs);
  }

  /** After a full listing, rereads the live keys that the replica omitted: they may be deleted. */
  reportMissing(node: string, listed: ReadonlySet<string>, nowMs: number): void {
    for (const mapKey of this.#present.keys()) {
      if (listed.has(mapKey)) continue;
      const isHolder = this.#quorumsOf(mapKey).some(({ nodes }) => nodes.includes(node));
      if (isHolder) this.want(node, mapKey, nowMs);
    }
  }

  /** The number of live keys tracked. */
  get keys(): number {
    return this.#present.size;
  }

  /**
   * Compares a live version with the known state of its key: positive if it is newer, negative if
   * the key has changed since.
   */
  compare(mapKey: string, version: Version): number {
    const known = this.#knownOf(mapKey);
    return compareVersions(version, known?.version) || (known?.isPresent === true ? 0 : -1);
  }

  /** Forces a QUORUM read of a key on behalf of a replica or watcher. */
  want(by: Requester, mapKey: string, nowMs: number): void {
    this.#ensurePending(mapKey, nowMs).isWanted = true;
    this.#ready.add(mapKey);
    this.#track(by, mapKey);
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  /** Whether a replica or watcher has no pending keys. */
  isSettled(by: Requester): boolean {
    return !this.#pendingBy.has(by);
  }

  /** The number of pending keys that a replica has reported. */
  unsettledOf(node: string): number {
    return this.#pendingBy.get(node)?.size ?? 0;
  }

  /** The position of the replica's oldest pending report; `undefined` if there is none. */
  settledUpTo(node: string): ChangePosition | undefined {
    const [first] = this.#pendingBy.get(node)?.values() ?? [];
    return first;
  }

  /**
   * Claims the next keys to read.
   *
   * @param waitMs how long to wait for a majority to report the same version.
   */
  take(limit: number, nowMs: number, waitMs: number): readonly Reading[] {
    const taken: Reading[] = [];
    const take = (mapKey: string, open: PendingKey | undefined) => {
      if (open === undefined || open.isTaken || open.notBeforeMs > nowMs) return;
      const { version, outline, by: holders, isWanted } = open;
      const { generation } = this;
      const isAgreed =
        !isWanted && open.generation === generation && this.#hasMajority(mapKey, open);
      open.isTaken = true;
      taken.push({ mapKey, version, outline, holders, isAgreed, generation });
    };
    for (const mapKey of this.#ready) {
      if (taken.length >= limit) return taken;
      this.#ready.delete(mapKey);
      take(mapKey, this.#pending.get(mapKey));
    }
    for (const [mapKey, open] of this.#pending) {
      if (taken.length >= limit || nowMs < open.sinceMs + waitMs) break;
      take(mapKey, open);
    }
    return taken;
  }

  /** Schedules a QUORUM read of the key after a backoff. */
  retry(mapKey: string, nowMs: number): void {
    const open = this.#pending.get(mapKey);
    if (open === undefined) return;
    open.isTaken = false;
    open.isWanted = true;
    open.notBeforeMs = nowMs + retryMs;
  }

  /**
   * Records the result of a read.
   *
   * @returns the generations of the watchers to notify, if any.
   */
  settle(reading: Settled, found: Found, nowMs: number): Generations | undefined {
    const { mapKey, generation } = reading;
    const known = this.#knownOf(mapKey);
    const isChanged = isNewer(found, known);
    const after = isChanged ? 0 : (known?.generation ?? 0);
    const isOld = compareVersions(found.version, known?.version) < 0;
    if (!isOld) this.#remember(mapKey, { ...found, generation: Math.max(generation, after) });
    // A watcher that joined during the read may have seen a newer version.
    const isEarly = generation < this.#generation && isChanged;
    this.#closeOrRequeue(reading, isOld ? known?.version : found.version, isEarly, nowMs);
    return isOld || after >= generation ? undefined : { after, upTo: generation };
  }

  /** Settles a key that was read, unless it needs another read. */
  #closeOrRequeue(
    { mapKey, generation, version: named }: Settled,
    newest: Version | undefined,
    isEarly: boolean,
    nowMs: number,
  ): void {
    const open = this.#pending.get(mapKey);
    if (open === undefined) return;
    this.#pending.delete(mapKey);
    if (compareVersions(newest, named) < 0) {
      // The read's quorum did not include the reporting replica.
      this.#pending.set(mapKey, { ...open, isTaken: false });
      return this.retry(mapKey, nowMs);
    }
    const isWanted = isEarly || (generation < this.#generation && open.isWanted);
    if (!isWanted && compareVersions(newest, open.version) >= 0) return this.#close(mapKey);
    // A newer version was reported, or a watcher joined, during the read.
    const next = { ...open, isTaken: false, isWanted, sinceMs: nowMs };
    this.#pending.set(mapKey, next);
    if (isWanted || this.#hasMajority(mapKey, next)) this.#ready.add(mapKey);
  }

  #knownOf(mapKey: string): KnownState | undefined {
    return this.#present.get(mapKey) ?? this.#deleted.get(mapKey);
  }

  #remember(mapKey: string, known: KnownState): void {
    if (known.isPresent) {
      this.#present.set(mapKey, known);
      this.#deleted.delete(mapKey);
    } else {
      this.#present.delete(mapKey);
      this.#deleted.set(mapKey, known);
    }
  }

  /** Whether a majority has reported the newest version. */
  #hasMajority(mapKey: string, { by }: PendingKey): boolean {
    return by.length > 0 && isMet(this.#quorumsOf(mapKey), (node) => by.includes(node));
  }

  #ensurePending(mapKey: string, nowMs: number): PendingKey {
    const open = this.#pending.get(mapKey) ?? {
      version: undefined,
      outline: undefined,
      by: [],
      generation: this.#generation,
      sinceMs: nowMs,
      notBeforeMs: nowMs,
      isWanted: false,
      isTaken: false,
    };
    this.#pending.set(mapKey, open);
    return open;
  }

  #track(by: Requester, mapKey: string, since?: ChangePosition): void {
    const asked = this.#pendingBy.get(by) ?? new Map<string, ChangePosition | undefined>();
    this.#pendingBy.set(by, asked);
    // A watch that resumes from the latest report still sees the key, so earlier ones are dropped.
    asked.delete(mapKey);
    asked.set(mapKey, since);
  }

  #close(mapKey: string): void {
    this.#pending.delete(mapKey);
    this.#ready.delete(mapKey);
    for (const [by, asked] of this.#pendingBy) {
      if (asked.delete(mapKey) && asked.size === 0) this.#pendingBy.delete(by);
    }
  }
}

const retryMs = 100;
/** Deleted keys to remember. An evicted deletion may be delivered twice. */
const deletedKeysMax = 32 * 1024;

/** A replica by its name, or a watcher by its generation. */
export type Requester = string | number;

/** A key with a version that some replica holds. */
export interface VersionReport {
  readonly mapKey: string;
  readonly version: Version;
  /** The record without its value bytes, if the replica sent it. */
  readonly outline?: VersionedValue;
  /** The position of the poll that reported this version. */
  readonly since?: ChangePosition | undefined;
}

/** The state of a key as a read found it. */
export interface Found {
  readonly version: Version | undefined;
  readonly isPresent: boolean;
}

/** The watchers whose generation is in the interval (`after`, `upTo`]. */
export interface Generations {
  readonly after: number;
  readonly upTo: number;
}

/** A key that was read. */
export interface Settled {
  readonly mapKey: string;
  /** The generation in which the read started. */
  readonly generation: number;
  /** The newest version reported before the read, if any. */
  readonly version: Version | undefined;
}

/** A key to read. */
export interface Reading extends Settled {
  readonly outline: VersionedValue | undefined;
  /** The replicas that reported `version`. */
  readonly holders: readonly string[];
  /** Whether the holders are a majority, so that reading from one can replace a QUORUM read. */
  readonly isAgreed: boolean;
}

interface KnownState extends Found {
  /** Watchers up to this generation have been notified. */
  readonly generation: number;
}

interface PendingKey {
  /** The newest reported version. */
  version: Version | undefined;
  outline: VersionedValue | undefined;
  /** The replicas that reported exactly that version. */
  by: string[];
  /** The earliest generation in which one of them was polled. */
  generation: number;
  readonly sinceMs: number;
  notBeforeMs: number;
  /** Whether to read at QUORUM without waiting for reports. */
  isWanted: boolean;
  isTaken: boolean;
}

function isNewer(found: Found, known: KnownState | undefined): boolean {
  if (known === undefined) return true;
  const order = compareVersions(found.version, known.version);
  // A newer version of an absent key is no event. An expiry is one, with an unchanged version.
  return found.isPresent ? order > 0 : order >= 0 && known.isPresent;
}
