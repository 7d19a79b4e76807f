import { RecentMap } from '../../base/recent-map.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';
import { isMet, type Quorum } from '../protocol/quorum-tally.ts';
import type { ChangePosition } from '../protocol/watch-messages.ts';

/**
 * Decides what a feed has to read, and whom the outcome is news for. Pure: the shell hands in what replicas
 * name, does the reads, and reports what came of them.
 *
 * What a replica names is a reason to look, not news: the write may have reached nobody else, and vanish
 * again. Once a majority names the same version, no later read can miss it, and its value may be sent.
 * Where that takes too long the key is read at QUORUM, which finishes the write. Whatever was named stays
 * open until that version or a newer one has been read, so that no write can complete unseen behind it.
 *
 * The feed remembers the version of each key that has a value, and of many that are gone. So nothing is sent
 * twice or goes back, and a replica whose changes it has missed only needs to list its versions.
 *
 * Watchers join one after another. Each begins a **generation**, and gets nothing that was asked for in an
 * earlier one: it may know something newer from another node.
 */
export class FeedCore {
  readonly #quorumsOf: (mapKey: string) => readonly Quorum[];
  readonly #present = new Map<string, Known>();
  readonly #gone = new RecentMap<Known>(goneMax);
  /** What was named and is not settled, the oldest first. */
  readonly #open = new Map<string, Open>();
  /** What of that can be read without waiting for anybody. */
  readonly #ready = new Set<string>();
  /**
   * What each replica has named of that, the earliest first, with the position from which it was asked; and what
   * each watcher waits for.
   */
  readonly #askedBy = new Map<Asker, Map<string, ChangePosition | undefined>>();
  #generation = 0;

  /** @param quorumsOf the nodes that hold a key, and how many of them are a majority. */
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

  /** A replica has said that it holds a version, in answer to a question of a generation. */
  hear(node: string, name: Name, generation: number, nowMs: number): void {
    const { mapKey, version } = name;
    if (compareVersions(this.#knownOf(mapKey)?.version, version) >= 0) return;
    const open = this.#opened(mapKey, nowMs);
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
    this.#note(node, mapKey, name.since);
    if (this.#isNamed(mapKey, open)) this.#ready.add(mapKey);
  }

  /**
   * A replica whose changes were missed holds this. Where the feed knows something newer, that may have been
   * deleted meanwhile, and forgotten.
   */
  hearListed(node: string, name: Name, generation: number, nowMs: number): void {
    const known = this.#present.get(name.mapKey);
    if (known !== undefined && compareVersions(known.version, name.version) > 0) {
      this.want(node, name.mapKey, nowMs);
    } else this.hear(node, name, generation, nowMs);
  }

  /** A replica has listed all that it holds: whatever else it should hold may be gone. */
  hearMissing(node: string, listed: ReadonlySet<string>, nowMs: number): void {
    for (const mapKey of this.#present.keys()) {
      if (listed.has(mapKey)) continue;
      const isHolder = this.#quorumsOf(mapKey).some(({ nodes }) => nodes.includes(node));
      if (isHolder) this.want(node, mapKey, nowMs);
    }
  }

  /** How many keys it remembers. */
  get keys(): number {
    return this.#present.size;
  }

  /**
   * Compares a value that was read with what is known of its key: positive if it is newer, negative if the
   * key has changed since.
   */
  compare(mapKey: string, version: Version): number {
    const known = this.#knownOf(mapKey);
    return compareVersions(version, known?.version) || (known?.isPresent === true ? 0 : -1);
  }

  /** Has a key read again for somebody, whatever is known of it. */
  want(by: Asker, mapKey: string, nowMs: number): void {
    this.#opened(mapKey, nowMs).isWanted = true;
    this.#ready.add(mapKey);
    this.#note(by, mapKey);
  }

  get isIdle(): boolean {
    return this.#open.size === 0;
  }

  /** Whether all is settled that a replica has named, or that somebody wanted. */
  isSettled(by: Asker): boolean {
    return !this.#askedBy.has(by);
  }

  /** How many keys that a replica has named are not settled. */
  unsettledOf(node: string): number {
    return this.#askedBy.get(node)?.size ?? 0;
  }

  /** Up to where all is settled that a replica has named; `undefined` if that is everything. */
  settledUpTo(node: string): ChangePosition | undefined {
    const [first] = this.#askedBy.get(node)?.values() ?? [];
    return first;
  }

  /**
   * The next keys to read.
   *
   * @param waitMs how long a majority has to name the same version.
   */
  take(limit: number, nowMs: number, waitMs: number): readonly Reading[] {
    const taken: Reading[] = [];
    const take = (mapKey: string, open: Open | undefined) => {
      if (open === undefined || open.isTaken || open.notBeforeMs > nowMs) return;
      const { version, outline, by: holders, isWanted } = open;
      const { generation } = this;
      const isAgreed = !isWanted && open.generation === generation && this.#isNamed(mapKey, open);
      open.isTaken = true;
      taken.push({ mapKey, version, outline, holders, isAgreed, generation });
    };
    for (const mapKey of this.#ready) {
      if (taken.length >= limit) return taken;
      this.#ready.delete(mapKey);
      take(mapKey, this.#open.get(mapKey));
    }
    for (const [mapKey, open] of this.#open) {
      if (taken.length >= limit || nowMs < open.sinceMs + waitMs) break;
      take(mapKey, open);
    }
    return taken;
  }

  /** A read has failed: the key is read at QUORUM, after a rest. */
  retry(mapKey: string, nowMs: number): void {
    const open = this.#open.get(mapKey);
    if (open === undefined) return;
    open.isTaken = false;
    open.isWanted = true;
    open.notBeforeMs = nowMs + retryMs;
  }

  /**
   * A key was read.
   *
   * @returns whom that is news for; `undefined` for nobody.
   */
  settle(reading: Settled, found: Found, nowMs: number): Generations | undefined {
    const { mapKey, generation } = reading;
    const known = this.#knownOf(mapKey);
    const isNews = isNewer(found, known);
    const after = isNews ? 0 : (known?.generation ?? 0);
    const isOld = compareVersions(found.version, known?.version) < 0;
    if (!isOld) this.#remember(mapKey, { ...found, generation: Math.max(generation, after) });
    // Whoever has joined since may know something newer than this.
    const isEarly = generation < this.#generation && isNews;
    this.#goOn(reading, isOld ? known?.version : found.version, isEarly, nowMs);
    return isOld || after >= generation ? undefined : { after, upTo: generation };
  }

  /** Closes a key that was read, unless there is more to it. */
  #goOn(
    { mapKey, generation, version: named }: Settled,
    newest: Version | undefined,
    isEarly: boolean,
    nowMs: number,
  ): void {
    const open = this.#open.get(mapKey);
    if (open === undefined) return;
    this.#open.delete(mapKey);
    if (compareVersions(newest, named) < 0) {
      // Who named it was not among those who answered.
      this.#open.set(mapKey, { ...open, isTaken: false });
      return this.retry(mapKey, nowMs);
    }
    const isWanted = isEarly || (generation < this.#generation && open.isWanted);
    if (!isWanted && compareVersions(newest, open.version) >= 0) return this.#close(mapKey);
    // Something newer was named meanwhile.
    const next = { ...open, isTaken: false, isWanted, sinceMs: nowMs };
    this.#open.set(mapKey, next);
    if (isWanted || this.#isNamed(mapKey, next)) this.#ready.add(mapKey);
  }

  #knownOf(mapKey: string): Known | undefined {
    return this.#present.get(mapKey) ?? this.#gone.get(mapKey);
  }

  #remember(mapKey: string, known: Known): void {
    if (known.isPresent) {
      this.#present.set(mapKey, known);
      this.#gone.delete(mapKey);
    } else {
      this.#present.delete(mapKey);
      this.#gone.set(mapKey, known);
    }
  }

  /** Whether a majority has named the newest version. */
  #isNamed(mapKey: string, { by }: Open): boolean {
    return by.length > 0 && isMet(this.#quorumsOf(mapKey), (node) => by.includes(node));
  }

  #opened(mapKey: string, nowMs: number): Open {
    const open = this.#open.get(mapKey) ?? {
      version: undefined,
      outline: undefined,
      by: [],
      generation: this.#generation,
      sinceMs: nowMs,
      notBeforeMs: nowMs,
      isWanted: false,
      isTaken: false,
    };
    this.#open.set(mapKey, open);
    return open;
  }

  #note(by: Asker, mapKey: string, since?: ChangePosition): void {
    const asked = this.#askedBy.get(by) ?? new Map<string, ChangePosition | undefined>();
    this.#askedBy.set(by, asked);
    // Who goes on from where it was named last is told of the key, so what came before does not matter.
    asked.delete(mapKey);
    asked.set(mapKey, since);
  }

  #close(mapKey: string): void {
    this.#open.delete(mapKey);
    this.#ready.delete(mapKey);
    for (const [by, asked] of this.#askedBy) {
      if (asked.delete(mapKey) && asked.size === 0) this.#askedBy.delete(by);
    }
  }
}

const retryMs = 100;
/** One that is forgotten may be told once more. */
const goneMax = 32 * 1024;

/** A replica by its name, or a watcher by its generation. */
export type Asker = string | number;

/** A key with a version that some replica holds. */
export interface Name {
  readonly mapKey: string;
  readonly version: Version;
  /** The record without the bytes of its value, if it was told. */
  readonly outline?: VersionedValue;
  /** The position from which the replica was asked for changes. */
  readonly since?: ChangePosition | undefined;
}

/** What a read has found. */
export interface Found {
  readonly version: Version | undefined;
  readonly isPresent: boolean;
}

/** The watchers that joined in a generation after one, and no later than another. */
export interface Generations {
  readonly after: number;
  readonly upTo: number;
}

/** A key that was read. */
export interface Settled {
  readonly mapKey: string;
  /** In which it was asked for. */
  readonly generation: number;
  /** The newest version that had been named; `undefined` if none was. */
  readonly version: Version | undefined;
}

/** A key to read. */
export interface Reading extends Settled {
  readonly outline: VersionedValue | undefined;
  /** Who holds that. */
  readonly holders: readonly string[];
  /** Whether they are a majority: one of them can be asked for the value. If not, read at QUORUM. */
  readonly isAgreed: boolean;
}

interface Known extends Found {
  /** The watchers that joined no later than this have heard of it. */
  readonly generation: number;
}

interface Open {
  /** The newest version that was named. */
  version: Version | undefined;
  outline: VersionedValue | undefined;
  /** Who holds exactly that. */
  by: string[];
  /** The earliest in which one of them was asked. */
  generation: number;
  readonly sinceMs: number;
  notBeforeMs: number;
  /** Whether to read it at QUORUM, without waiting for anybody. */
  isWanted: boolean;
  isTaken: boolean;
}

function isNewer(found: Found, known: Known | undefined): boolean {
  if (known === undefined) return true;
  const order = compareVersions(found.version, known.version);
  // A key that was gone and has a newer version is still gone; one that has expired has the same one.
  return found.isPresent ? order > 0 : order >= 0 && known.isPresent;
}
