import { assert } from '../../../base/assert.ts';
import { asBuffer, bytesToMapKey, mapKeyToBytes } from '../../../base/bytes.ts';
import type { Latencies } from '../../../base/latencies.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';
import type { DiskReserve } from './disk-reserve.ts';
import { GroupCommit } from './group-commit.ts';
import { changesBytes, type Journal } from './journal.ts';
import { visitMerged } from './merged-visit.ts';
import { checkpointKey, metaChanges, readMeta } from './meta-rows.ts';
import { emptySortedMap, entriesWithin, type SortedMap } from './sorted-map.ts';
import type { StorageError } from './storage-error.ts';
import {
  checkChanges,
  collectKeys,
  collectRange,
  type Entry,
  type RangeSlice,
  type StateListener,
  scanByVisits,
  type TableChange,
  type TableName,
  type Tables,
  type TablesState,
  tableNames,
} from './tables.ts';

/**
 * Tables with a journal in front: a write is durable after one flush of the journal, while a transaction of
 * the tables beneath takes two and writes whole pages for each key. Recent changes are kept in memory too,
 * in front of the tables for every read, and move there together, many at a time.
 *
 * What is too large for that goes to the tables at once, behind all that is recent.
 */
export class JournaledTables implements Tables {
  /** The space kept for deletes, if the underlying tables are on a disk. */
  readonly reserve: DiskReserve | undefined;
  readonly #clock: Clock;
  readonly #base: Tables;
  readonly #journal: Journal;
  readonly #commits: GroupCommit;
  /** What is in the journal and not known to be in the tables beneath; `undefined` for removals. */
  readonly #recent: ReadonlyMap<TableName, SortedMap<Uint8Array | undefined>> = new Map(
    tableNames.map((name) => [name, emptySortedMap()]),
  );
  /** The newest frame whose changes are in memory. The journal's own counter advances earlier. */
  #appliedFrame = 0;
  #moveTimer: Timer | undefined;
  #lastMove = Promise.resolve();
  /** Why the tables beneath take no writes, if they do not. */
  #baseError: StorageError | undefined;

  /**
   * @param base are closed with these.
   * @param changes are those that the journal had when it was opened.
   */
  constructor(
    components: { readonly clock: Clock; readonly reserve?: DiskReserve },
    base: Tables,
    { journal, changes }: { readonly journal: Journal; readonly changes: readonly TableChange[] },
  ) {
    this.#clock = components.clock;
    this.reserve = components.reserve;
    this.#base = base;
    this.#journal = journal;
    this.#commits = new GroupCommit(components, {
      commit: (group) => this.#commit(group),
      probe: async () => this.#checkBase(),
    });
    this.#show(changes);
    base.onState((state, error) => {
      this.#baseError = error;
      if (state === 'open') this.#moveSoon();
      else this.#commits.fail(state === 'failed' ? error?.cause : error);
    });
  }

  get state(): TablesState {
    return this.#commits.state;
  }

  /** How long each group of writes took to become durable. */
  get commits(): Latencies {
    return this.#commits.commits;
  }

  onState(listener: StateListener): void {
    this.#commits.onState(listener);
  }

  get(table: TableName, key: Uint8Array): Uint8Array | undefined {
    const recent = this.#recentOf(table);
    const mapKey = recent.size === 0 ? undefined : bytesToMapKey(key);
    if (mapKey === undefined || !recent.has(mapKey)) return this.#base.get(table, key);
    const value = recent.get(mapKey);
    return value && new Uint8Array(value);
  }

  view(table: TableName, key: Uint8Array): Uint8Array | undefined {
    const recent = this.#recentOf(table);
    if (recent.size === 0) return this.#base.view(table, key);
    const mapKey = bytesToMapKey(key);
    return recent.get(mapKey) ?? (recent.has(mapKey) ? undefined : this.#base.view(table, key));
  }

  range(table: TableName, slice: RangeSlice): readonly Entry[] {
    return collectRange(this, table, slice);
  }

  scan(table: TableName, start: Uint8Array, visit: (entry: Entry) => boolean): void {
    scanByVisits(this, table, start, visit);
  }

  visit(
    table: TableName,
    range: KeyRange,
    isReverse: boolean,
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void {
    const recent = this.#recentOf(table);
    const visitBase = (look: typeof visit) => this.#base.visit(table, range, isReverse, look);
    if (recent.size === 0) return visitBase(visit);
    visitMerged(entriesWithin(recent, range, isReverse), visitBase, isReverse, visit);
  }

  keys(table: TableName, range: KeyRange, limit: number, isReverse = false): readonly Uint8Array[] {
    if (this.#recentOf(table).size === 0) return this.#base.keys(table, range, limit, isReverse);
    return collectKeys(this, table, { range, limit, isReverse });
  }

  count(table: TableName): number {
    const recent = this.#recentOf(table);
    let looked = 0;
    let added = 0;
    for (const [mapKey, value] of recent.entries()) {
      const isInBase = this.#base.view(table, mapKeyToBytes(mapKey)) !== undefined;
      added += Number(value !== undefined) - Number(isInBase);
      if (++looked === countedMax) break;
    }
    const count = this.#base.count(table);
    if (looked === recent.size) return count + added;
    // The others are taken to be like these. None at all would be a claim, and this is a guess.
    return Math.max(1, count + Math.round((added * recent.size) / looked));
  }

  write(changes: readonly TableChange[], onBegin?: () => void, isPatient?: boolean): Promise<void> {
    checkChanges(changes);
    return this.#commits.write(changes, onBegin, isPatient);
  }

  writeNow(changes: readonly TableChange[]): void {
    for (const { table, key } of changes) {
      const isOther = !this.#recentOf(table).has(bytesToMapKey(key));
      assert(isOther, 'what is written at once is never written otherwise');
    }
    this.#base.writeNow(changes);
  }

  /** Settles when all that is durable now is in the tables beneath. */
  async moveAll(): Promise<void> {
    await this.#move([]);
  }

  async close(): Promise<void> {
    await this.#commits.close();
    // What does not move stays in the journal.
    await this.#move([]).catch(() => undefined);
    this.#moveTimer?.cancel();
    await this.#base.close();
    await this.#journal.close();
  }

  async #commit(changes: readonly TableChange[]): Promise<void> {
    this.#checkBase();
    // A journaled write that does not fit in the tables would block every later checkpoint, deletes included.
    if (changesBytes(changes) > largeBytes || this.reserve?.isNearlyFull)
      return this.#move(changes);
    if (!this.#journal.fits(changes)) await this.#move([]);
    await this.#journal.append(changes);
    this.#show(changes);
  }

  #checkBase(): void {
    if (this.#baseError !== undefined) throw this.#baseError;
  }

  #show(changes: readonly TableChange[]): void {
    this.#appliedFrame = this.#journal.newest;
    for (const { table, key, value } of changes) {
      this.#recentOf(table).set(bytesToMapKey(key), value);
    }
    this.#moveSoon();
  }

  #moveSoon(): void {
    this.#moveTimer ??= this.#clock.schedule(moveEveryMs, () => {
      // If the tables take no more, their state says so, and the journal keeps it.
      this.#move([])
        .catch(() => undefined)
        .finally(() => {
          this.#moveTimer = undefined;
          const isAnyLeft = [...this.#recent.values()].some((map) => map.size > 0);
          if (isAnyLeft && this.#baseError === undefined) this.#moveSoon();
        });
    });
  }

  /**
   * Writes all that is recent to the tables beneath, and other changes behind it. One move at a time: a second
   * one would write what was recent before the first over what the first has brought.
   */
  #move(others: readonly TableChange[]): Promise<void> {
    const moved = this.#lastMove.then(() => this.#moveNow(others));
    this.#lastMove = moved.catch(() => undefined);
    return moved;
  }

  async #moveNow(others: readonly TableChange[]): Promise<void> {
    const newest = this.#appliedFrame;
    const recent: TableChange[] = [];
    for (const [table, map] of this.#recent) {
      map.forEachPair((mapKey, value) => {
        recent.push({ table, key: mapKeyToBytes(mapKey), value });
      });
    }
    if (recent.length + others.length === 0) return;
    await this.#base.write([...recent, ...others, ...checkpointChanges(newest)]);
    this.#journal.release(newest);
    for (const { table, key, value } of recent) {
      const map = this.#recentOf(table);
      const mapKey = bytesToMapKey(key);
      if (map.get(mapKey) === value) map.delete(mapKey);
    }
  }

  #recentOf(table: TableName): SortedMap<Uint8Array | undefined> {
    const recent = this.#recent.get(table);
    assert(recent !== undefined, 'every table has its map');
    return recent;
  }
}

/** The newest frame of a journal whose changes, and those of all before it, are in some tables. */
export function checkpointedFrame(base: Pick<Tables, 'get'>): number {
  const bytes = readMeta(base, checkpointKey);
  return bytes === undefined ? 0 : asBuffer(bytes).readUIntLE(0, frameNumberBytes);
}

/** @param frame `undefined` for tables that begin with a new journal. */
export function checkpointChanges(frame: number | undefined): readonly TableChange[] {
  const value = frame === undefined ? undefined : Buffer.alloc(frameNumberBytes);
  value?.writeUIntLE(frame ?? 0, 0, frameNumberBytes);
  return metaChanges(checkpointKey, value);
}

const frameNumberBytes = 6;
const moveEveryMs = 200;
/** Each takes some microseconds, and nodes tell each other several times a second how much they have. */
const countedMax = 64;
/** Larger groups would be written twice for nothing: their flush takes longer than the journal saves. */
const largeBytes = 128 * 1024;
