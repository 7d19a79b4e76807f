import { constants } from 'node:os';
import { dirname } from 'node:path';
import type { Database, RootDatabase } from 'lmdb';
import { assert } from '../../../base/assert.ts';
import { asBuffer, compareBytes, encodeText } from '../../../base/bytes.ts';
import { keyBytesMax } from '../../../base/limits.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { isOutOfSpace } from '../../../runtime/out-of-space.ts';
import { Ballast } from './ballast.ts';
import { DiskReserve, type PageUsage } from './disk-reserve.ts';
import type { OpenFile } from './file-access.ts';
import { GroupCommit } from './group-commit.ts';
import { lmdb } from './lmdb-library.ts';
import { StorageError } from './storage-error.ts';
import {
  appendFiller,
  systemFileAccess as files,
  flushFolder as fsyncPath,
} from './system-file-access.ts';
import {
  checkChanges,
  type Entry,
  type StateListener,
  type TableChange,
  type TableName,
  type Tables,
  type TablesState,
  tableKeyBytesMax,
  tableNames,
} from './tables.ts';

/**
 * {@link Tables} in LMDB, a memory-mapped copy-on-write B+tree. A commit writes new pages and
 * flushes them before readers can see them. {@link GroupCommit} batches the writes.
 *
 * `noSync`, `mapAsync` and `useWritemap` stay off, because they could lose acknowledged writes.
 * LMDB ends a commit with an O_DSYNC write of its root page. macOS leaves that write in the drive's
 * cache, so there each commit is followed by an fsync, which libuv maps to F_FULLFSYNC.
 * LMDB has no checksums, so stored values carry their own.
 *
 * Even a delete needs new pages, so {@link keepReserve} holds back space in two ways. The reserve is space
 * preallocated in the data file, with an alarm that tells callers to stop storing new values. The ballast is
 * a filler file that is deleted when a write runs out of space, as at a quota that `statfs` does not show.
 */
export class LmdbTables implements Tables {
  readonly #root: RootDatabase<Uint8Array, Buffer>;
  readonly #tables: ReadonlyMap<TableName, Database<Uint8Array, Buffer>>;
  /** The same tables with zero-copy decoders. Copying values would dominate a range scan. */
  readonly #zeroCopyTables: ReadonlyMap<TableName, Database<Uint8Array, Buffer>>;
  readonly #commits: GroupCommit;
  readonly #path: string;
  /** Set if commits need that extra fsync. */
  readonly #fileToFlush: OpenFile | undefined;
  readonly #ballast: Ballast;
  readonly #newReserve: () => DiskReserve;
  #reserve: DiskReserve | undefined;
  readonly #copies = new Set<Promise<void>>();

  /**
   * Opens or creates a database. A corrupt file can crash the process here or in a later read, so
   * probe it first.
   *
   * @param path the data file. LMDB also creates `<path>-lock`.
   */
  constructor(components: { readonly clock: Clock }, path: string) {
    this.#path = path;
    const { clock } = components;
    const ballast = new Ballast({ clock, files, appendFiller }, path);
    this.#ballast = ballast;
    this.#newReserve = () => new DiskReserve({ clock, files, ballast }, path, () => this.#usage());
    this.#root = lmdb.open({ path, ...options, ...ownerOnly, maxDbs: tableNames.length });
    this.#fileToFlush = files.isWriteThroughDurable ? undefined : files.open(path, false);
    const opened = (encoders: object) =>
      new Map(tableNames.map((name) => [name, this.#root.openDB({ name, ...encoders })] as const));
    this.#tables = opened(encodings);
    this.#zeroCopyTables = opened(zeroCopyEncodings);
    this.#commits = new GroupCommit(components, {
      commit: (changes) => this.#commit(changes),
      probe: async () => this.#probe(),
    });
    if (this.#spaceBytes() < spaceBytesMin) this.#probeAtStartup();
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
      // lmdb returns a larger shared buffer and overrides its `length` property.
      return bytes?.subarray(0, bytes.length);
    } catch (thrown: unknown) {
      throw this.#readFailed(thrown);
    }
  }

  visit(
    table: TableName,
    range: KeyRange,
    isReverse: boolean,
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void {
    const entries = this.#zeroCopyTables
      .get(table)
      ?.getRange(isReverse ? backwards(range) : forwards(range));
    const start = isReverse ? range.end : range.start;
    const visitEntry = ({ key, value }: Entry) => visit(key, value);
    this.#walk(table, entries ?? [], start, ({ key }) => key, visitEntry, isReverse);
  }

  keys(table: TableName, range: KeyRange, limit: number, isReverse = false): readonly Uint8Array[] {
    const found: Uint8Array[] = [];
    const bounds = isReverse ? backwards(range) : forwards(range);
    const keys = this.#table(table).getKeys({ ...bounds, limit });
    const keep = (key: Uint8Array) => found.push(key) < limit;
    this.#walk(table, keys, isReverse ? range.end : range.start, (key) => key, keep, isReverse);
    return found;
  }

  /** Iterates over an LMDB cursor, verifying the order and lengths of the keys. */
  #walk<Item>(
    table: TableName,
    items: Iterable<Item>,
    start: Uint8Array | undefined,
    keyOf: (item: Item) => Uint8Array,
    visit: (item: Item) => boolean,
    isReverse = false,
  ): void {
    const bytesMax = keyBytesMaxOf(table);
    let before = start;
    let isFirst = true;
    try {
      for (const item of items) {
        const key = keyOf(item);
        const order = before === undefined ? 1 : compareBytes(key, before) * (isReverse ? -1 : 1);
        if (order < 0 || (order === 0 && !isFirst)) throw this.#corrupt('keys out of order');
        // Such a row cannot be repaired: deleting it would make LMDB overwrite its neighbors.
        if (key.length > bytesMax) throw this.#corrupt('a key of invalid length');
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

  write(changes: readonly TableChange[], onBegin?: () => void, mayLinger?: boolean): Promise<void> {
    checkChanges(changes);
    return this.#commits.write(changes, onBegin, mayLinger);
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

  get copyBytes(): number {
    return this.#usage().allocatedBytes;
  }

  /**
   * Writes a consistent copy of all tables to a new file without blocking reads or writes. The copy
   * includes free pages. The source may grow meanwhile, because it cannot reuse pages.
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
    await this.#fileToFlush?.close();
  }

  async #commit(changes: readonly TableChange[]): Promise<void> {
    try {
      await this.#root.batch(() => this.#apply(changes));
    } catch (thrown: unknown) {
      throw this.#classifyError(await causeOf(thrown));
    }
    await this.#fileToFlush?.flush();
    this.#reserve?.check();
  }

  #commitNow(changes: readonly TableChange[]): void {
    try {
      this.#root.transactionSync(() => this.#apply(changes));
    } catch (thrown: unknown) {
      throw this.#classifyError(thrown);
    }
    if (this.#fileToFlush !== undefined) fsyncPath(this.#path);
  }

  /**
   * Tests for space with a large write, since a small one fits in free pages even on a full disk.
   * It is synchronous because LMDB's writer thread hangs after a failed meta page write.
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

  /** Detects a full disk at startup, before the node accepts a write. */
  #probeAtStartup(): void {
    try {
      this.#probe();
    } catch (thrown: unknown) {
      this.#commits.fail(thrown);
    }
  }

  #apply(changes: readonly TableChange[]): void {
    // The enclosing transaction reports the outcome, so the individual promises are ignored.
    for (const { table, key, value } of changes) {
      // LMDB merges sparse pages after a removal, but not after a tombstone has overwritten a larger value.
      if (value === undefined || this.#reserve?.isNearlyFull)
        void this.#table(table).remove(asBuffer(key));
      if (value !== undefined) void this.#table(table).put(asBuffer(key), value);
    }
  }

  /** Fails the tables. Lookups in a malformed tree miss intact keys, so the whole file is unreliable. */
  #corrupt(fault: string): unknown {
    return this.#commits.fail(
      new Error(
        `the data file has ${fault}, so it is corrupt: start this node with --rebuild --join HOST:PORT`,
      ),
    );
  }

  /** An LMDB error fails the tables permanently. An error thrown by a visitor passes through. */
  #readFailed(thrown: unknown): unknown {
    return typeof codeOf(thrown) === 'number' ? this.#commits.fail(thrown) : thrown;
  }

  #table(name: TableName): Database<Uint8Array, Buffer> {
    const table = this.#tables.get(name);
    assert(table !== undefined, 'every table is open');
    return table;
  }

  /**
   * Recognizes a full disk. Its first symptom is often a short write, which LMDB reports as EIO
   * without having flushed anything. EIO therefore means NO_SPACE if the disk or its quota is exhausted.
   */
  #classifyError(cause: unknown): unknown {
    if (!isOutOfSpace(cause) && codeOf(cause) !== constants.errno.EIO) return cause;
    const isFull =
      isOutOfSpace(cause) || files.space(dirname(this.#path)).freeBytes < spaceBytesMin;
    const isAtQuota = this.#releaseBallast();
    return isFull || isAtQuota ? new StorageError('NO_SPACE', { cause }) : cause;
  }

  /** @returns whether a quota was exhausted. */
  #releaseBallast(): boolean {
    // Only the database of a data directory has a ballast.
    if (this.#reserve === undefined) return false;
    try {
      const isAtQuota = this.#ballast.release(true);
      // Raises the alarm, so that new values cannot take the released space.
      this.#reserve.check();
      return isAtQuota;
    } catch {
      // The test write failed for another reason than space.
      return false;
    }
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
    return (this.#ballast.quota ?? files.space(dirname(this.#path))).freeBytes;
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

/** LMDB's error codes are negative; errno values are positive. */
function codeOf(thrown: unknown): unknown {
  return thrown instanceof Error && 'code' in thrown ? thrown.code : undefined;
}

/** Extracts the cause of a failed transaction, which lmdb wraps in a rejected promise. */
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
const zeroCopyEncodings = {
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
 * `eventTurnBatching` causes an unhandled rejection when a commit fails. `overlappingSync` lets
 * readers see unflushed data.
 */
const options = { ...encodings, noSubdir: true, overlappingSync: false, eventTurnBatching: false };
const ownerOnly = { permissionsMode: 0o600 };

const probeKey = encodeText('probe');
const probeBytes = 256 * 1024;
const spaceBytesMin = 1024 * 1024;

function keyBytesMaxOf(table: TableName): number {
  return table === 'data' || table === 'proposals' ? keyBytesMax : tableKeyBytesMax;
}

/** Always passes an explicit start key, because lmdb's default skips keys with low first bytes. */
function from(start: Uint8Array): Buffer {
  return start.length === 0 ? Buffer.alloc(1) : asBuffer(start);
}

function forwards({ start, end }: KeyRange) {
  return { start: from(start), ...(end !== undefined && { end: asBuffer(end) }) };
}

/** Cursor bounds for a reverse scan of [start, end). */
function backwards({ start, end }: KeyRange) {
  return {
    ...{ reverse: true, inclusiveEnd: true, exclusiveStart: end !== undefined },
    ...(end !== undefined && { start: asBuffer(end) }),
    end: from(start),
  };
}
