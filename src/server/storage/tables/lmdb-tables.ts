import { statfsSync } from 'node:fs';
import { constants } from 'node:os';
import { dirname } from 'node:path';
import { type Database, open, type RootDatabase } from 'lmdb';
import { assert } from '../../../base/assert.ts';
import { asBuffer, compareBytes, encodeText } from '../../../base/bytes.ts';
import type { Latencies } from '../../../base/latencies.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { DiskReserve, type PageUsage } from './disk-reserve.ts';
import { GroupCommit } from './group-commit.ts';
import { StorageError } from './storage-error.ts';
import {
  checkChanges,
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
 * Tables in one LMDB database, a copy-on-write B+tree in a memory map: a commit writes new pages,
 * flushes, and only then lets readers see them. This is the only place that knows lmdb.
 *
 * Every write is one transaction of {@link GroupCommit}. `overlappingSync` is off, since with it
 * readers see what is not flushed; `noSync`, `mapAsync` and `useWritemap` would lose what was
 * acknowledged. LMDB has no checksums: what is stored here carries its own.
 */
export class LmdbTables implements Tables {
  readonly #root: RootDatabase<Uint8Array, Buffer>;
  readonly #tables: ReadonlyMap<TableName, Database<Uint8Array, Buffer>>;
  /** The same tables, for ranges: without these a copy of each value would take most of the time. */
  readonly #lending: ReadonlyMap<TableName, Database<Uint8Array, Buffer>>;
  readonly #commits: GroupCommit;
  readonly #directory: string;
  readonly #newReserve: () => DiskReserve;
  #reserve: DiskReserve | undefined;
  readonly #copies = new Set<Promise<void>>();

  /**
   * Opens the database in a file, or creates it. A damaged file may crash the process here or in a
   * later read: probe it first.
   *
   * @param path of the file; lmdb adds another that ends in `-lock`.
   */
  constructor(components: { readonly clock: Clock }, path: string) {
    this.#directory = dirname(path);
    this.#newReserve = () => new DiskReserve(components.clock, path, () => this.#usage());
    this.#root = open({ path, ...options, maxDbs: tableNames.length });
    const opened = (how: object) =>
      new Map(tableNames.map((name) => [name, this.#root.openDB({ name, ...how })] as const));
    this.#tables = opened(encodings);
    this.#lending = opened(lending);
    this.#commits = new GroupCommit(components, {
      commit: (changes) => this.#commit(changes),
      probe: async () => this.#probe(),
    });
    if (this.#spaceBytes() < spaceBytesMin) this.#beginFull();
  }

  /** Starts to keep space for deletes, until the tables are closed. */
  keepReserve(): DiskReserve {
    this.#reserve ??= this.#newReserve();
    this.#reserve.check();
    return this.#reserve;
  }

  get state(): TablesState {
    return this.#commits.state;
  }

  /** How long each transaction took that became durable. */
  get commits(): Latencies {
    return this.#commits.commits;
  }

  onState(listener: StateListener): void {
    this.#commits.onState(listener);
  }

  get(table: TableName, key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#table(table).getBinary(asBuffer(key));
    } catch (thrown: unknown) {
      throw this.#readFailed(thrown);
    }
  }

  view(table: TableName, key: Uint8Array): Uint8Array | undefined {
    try {
      const bytes = this.#table(table).getBinaryFast(asBuffer(key));
      // Its own property `length` holds the size; the buffer behind it is larger.
      return bytes?.subarray(0, bytes.length);
    } catch (thrown: unknown) {
      throw this.#readFailed(thrown);
    }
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
    const entries = this.#lending
      .get(table)
      ?.getRange(isReverse ? backwards(range) : forwards(range));
    const start = isReverse ? range.end : range.start;
    const look = ({ key, value }: Entry) => visit(key, value);
    this.#walk(entries ?? [], start, ({ key }) => key, look, isReverse);
  }

  keys(table: TableName, range: KeyRange, limit: number, isReverse = false): readonly Uint8Array[] {
    const found: Uint8Array[] = [];
    const bounds = isReverse ? backwards(range) : forwards(range);
    const keys = this.#table(table).getKeys({ ...bounds, limit });
    const keep = (key: Uint8Array) => found.push(key) < limit;
    this.#walk(keys, isReverse ? range.end : range.start, (key) => key, keep, isReverse);
    return found;
  }

  /** Visits what LMDB returns, and checks that the keys are in order. */
  #walk<Item>(
    items: Iterable<Item>,
    start: Uint8Array | undefined,
    keyOf: (item: Item) => Uint8Array,
    visit: (item: Item) => boolean,
    isReverse = false,
  ): void {
    let before = start;
    let isFirst = true;
    try {
      for (const item of items) {
        const key = keyOf(item);
        const order = before === undefined ? 1 : compareBytes(key, before) * (isReverse ? -1 : 1);
        if (order < 0 || (order === 0 && !isFirst)) throw this.#commits.fail(keysOutOfOrder());
        isFirst = false;
        before = key;
        if (!visit(item)) return;
      }
    } catch (thrown: unknown) {
      throw this.#readFailed(thrown);
    }
  }

  count(table: TableName): number {
    try {
      const stats: { readonly entryCount?: number } = this.#table(table).getStats();
      return stats.entryCount ?? 0;
    } catch (thrown: unknown) {
      throw this.#readFailed(thrown);
    }
  }

  write(changes: readonly TableChange[], onBegin?: () => void, isPatient?: boolean): Promise<void> {
    checkChanges(changes);
    return this.#commits.write(changes, onBegin, isPatient);
  }

  writeNow(changes: readonly TableChange[]): void {
    checkChanges(changes);
    this.#commits.check();
    try {
      this.#commitNow(changes);
    } catch (thrown: unknown) {
      throw this.#commits.fail(thrown);
    }
  }

  /**
   * Copies everything that is durable now to a new file, while reads and writes go on. The copy is
   * consistent across tables, and as large as this file, since free pages are copied too. Pages
   * written meanwhile are new ones, so this file may grow.
   *
   * @throws Error if the file exists or cannot be written.
   */
  async copyTo(path: string): Promise<void> {
    const copy = this.#root.backup(path, false);
    this.#copies.add(copy);
    try {
      await copy;
    } finally {
      this.#copies.delete(copy);
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#copies);
    await this.#commits.close();
    this.#reserve?.stop();
    await this.#root.close();
  }

  async #commit(changes: readonly TableChange[]): Promise<void> {
    try {
      await this.#root.batch(() => this.#apply(changes));
    } catch (thrown: unknown) {
      throw this.#narrow(await causeOf(thrown));
    }
    this.#reserve?.check();
  }

  #commitNow(changes: readonly TableChange[]): void {
    try {
      this.#root.transactionSync(() => this.#apply(changes));
    } catch (thrown: unknown) {
      throw this.#narrow(thrown);
    }
  }

  /**
   * Writes much more than LMDB's free pages can hold, since small writes fit there even on a full
   * disk. Synchronous, because after a failed write of its meta page LMDB's thread never answers.
   */
  #probe(): void {
    // Pages freed by deletes count as space, but need not be contiguous.
    const reusesPages =
      this.#spaceBytes() < spaceBytesMin && this.#usage().reusableBytes > spaceBytesMin;
    this.#commitNow([
      { table: 'meta', key: probeKey, value: new Uint8Array(reusesPages ? 1 : probeBytes) },
    ]);
    this.#commitNow([{ table: 'meta', key: probeKey, value: undefined }]);
  }

  /** A node that was killed on a full disk must know that it is full before it gets any write. */
  #beginFull(): void {
    try {
      this.#probe();
    } catch (thrown: unknown) {
      this.#commits.fail(thrown);
    }
  }

  #apply(changes: readonly TableChange[]): void {
    // Inside a transaction these are steps of it; its own promise or error stands for them all.
    for (const { table, key, value } of changes) {
      // LMDB merges sparse pages after a removal, but not after a tombstone has overwritten a larger value.
      if (value === undefined || this.#reserve?.isNearlyFull)
        void this.#table(table).remove(asBuffer(key));
      if (value !== undefined) void this.#table(table).put(asBuffer(key), value);
    }
  }

  /**
   * An error from LMDB is final, as after a failed write of its meta page; one from a visitor is
   * not.
   */
  #readFailed(thrown: unknown): unknown {
    return typeof codeOf(thrown) === 'number' ? this.#commits.fail(thrown) : thrown;
  }

  #table(name: TableName): Database<Uint8Array, Buffer> {
    const table = this.#tables.get(name);
    assert(table !== undefined, 'every table is open');
    return table;
  }

  /**
   * LMDB also reports EIO when a write was cut short, which is how a full disk shows first; nothing
   * is flushed then. So EIO with no space left means a full disk, any other EIO a failed one.
   */
  #narrow(cause: unknown): unknown {
    const code = codeOf(cause);
    const isFull =
      code === constants.errno.ENOSPC ||
      code === constants.errno.EDQUOT ||
      (code === constants.errno.EIO && this.#spaceBytes() < spaceBytesMin);
    return isFull ? new StorageError('NO_SPACE', { cause }) : cause;
  }

  #usage(): PageUsage {
    const { root, free, pageSize, lastPageNumber } = this.#root.getStats() as FileStats;
    const trees = [
      root,
      free,
      ...tableNames.map((name) => this.#table(name).getStats() as TreeStats),
    ];
    let usedPages = 0;
    for (const tree of trees)
      usedPages += tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
    const allocatedBytes = (lastPageNumber + 1) * pageSize;
    return { allocatedBytes, reusableBytes: allocatedBytes - usedPages * pageSize };
  }

  #spaceBytes(): number {
    const { bavail, bsize } = statfsSync(this.#directory);
    return bavail * bsize;
  }
}

interface TreeStats {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

interface FileStats {
  readonly root: TreeStats;
  readonly free: TreeStats;
  readonly pageSize: number;
  readonly lastPageNumber: number;
}

/** LMDB's own codes are negative numbers, those of the system positive. */
function codeOf(thrown: unknown): unknown {
  return thrown instanceof Error && 'code' in thrown ? thrown.code : undefined;
}

/** The cause that lmdb hides behind a rejected transaction, in a promise that rejects with it. */
async function causeOf(thrown: unknown): Promise<unknown> {
  if (!(thrown instanceof Error) || !('commitError' in thrown)) return thrown;
  try {
    await thrown.commitError;
  } catch (cause: unknown) {
    return cause;
  }
  return thrown;
}

const encodings = { encoding: 'binary', keyEncoding: 'binary' } as const;
const lending = {
  keyEncoder: {
    writeKey: (key: Uint8Array, target: Uint8Array, start: number) => {
      target.set(key, start);
      return start + key.length;
    },
    readKey: (source: Uint8Array, start: number, end: number) => {
      const key = new Uint8Array(end - start);
      for (let at = start; at < end; at++) key[at - start] = source[at] ?? 0;
      return key;
    },
  },
  encoder: {
    decode: ({ buffer, byteOffset }: Uint8Array, length: number) =>
      new Uint8Array(buffer, byteOffset, length),
  },
};
/**
 * `eventTurnBatching` creates a promise that nobody handles, which ends the process when a commit
 * fails; `overlappingSync` shows readers what is not flushed.
 */
const options = { ...encodings, noSubdir: true, overlappingSync: false, eventTurnBatching: false };

const probeKey = encodeText('probe');
const probeBytes = 256 * 1024;
const spaceBytesMin = 1024 * 1024;

/** A search among such keys misses good ones, so nothing in the file can be trusted. */
function keysOutOfOrder(): Error {
  return new Error(
    'the keys of the data file are out of order, so it is damaged: start this node with --rebuild',
  );
}

/** The first key that there can be. Left to itself, LMDB's wrapper begins later with keys of our encoding. */
function from(start: Uint8Array): Buffer {
  return start.length === 0 ? Buffer.alloc(1) : asBuffer(start);
}

function forwards({ start, end }: KeyRange) {
  return { start: from(start), ...(end !== undefined && { end: asBuffer(end) }) };
}

/** The end of a range is not in it, its start is. */
function backwards({ start, end }: KeyRange) {
  return {
    ...{ reverse: true, inclusiveEnd: true, exclusiveStart: end !== undefined },
    ...(end !== undefined && { start: asBuffer(end) }),
    end: from(start),
  };
}
