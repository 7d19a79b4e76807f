import { assert } from '../../../src/base/assert.ts';
import { bytesToMapKey } from '../../../src/base/bytes.ts';
import type { Clock } from '../../../src/runtime/clock.ts';
import {
  decodeIdentity,
  metaKeys,
} from '../../../src/server/storage/directory/directory-identity.ts';
import type { Database } from '../../../src/server/storage/directory/file-system.ts';
import type { ProbeResult } from '../../../src/server/storage/directory/probe.ts';
import { DiskReserve, type PageUsage } from '../../../src/server/storage/tables/disk-reserve.ts';
import type { FileAccess } from '../../../src/server/storage/tables/file-access.ts';
import { GroupCommit } from '../../../src/server/storage/tables/group-commit.ts';
import { MemoryTables } from '../../../src/server/storage/tables/memory-tables.ts';
import { findCorruptRow, metaRows } from '../../../src/server/storage/tables/meta-rows.ts';
import { StorageError } from '../../../src/server/storage/tables/storage-error.ts';
import {
  checkChanges,
  type StateListener,
  type TableChange,
  type TablesState,
} from '../../../src/server/storage/tables/tables.ts';
import { copyImage, type DatabaseImage, emptyImage, pageBytes } from './simulated-file.ts';
import { type SimulatedVolume, systemError } from './simulated-volume.ts';

/** What the database needs from the simulated file system of its process. */
export interface DatabaseDevice extends FileAccess {
  readonly volume: SimulatedVolume;
  /** Whether data outside the simulation has taken all free pages of the database. */
  readonly isExhausted: boolean;
  /** Takes the time of one flush of this many bytes, and may fail. */
  flush(path: string, bytes: number): Promise<void>;
  /** Begins a blocking operation, which may fail. */
  step(path: string): void;
  onCommit(changes: readonly TableChange[]): void;
}

/**
 * A model of `LmdbTables`. Transactions are atomic and take one flush. They are copy-on-write, so
 * even a delete needs free pages: first those inside the file, then free space of the file system.
 */
export class SimulatedDatabase extends MemoryTables implements Database {
  readonly #device: DatabaseDevice;
  readonly #path: string;
  readonly #image: DatabaseImage;
  readonly #commits: GroupCommit;
  readonly #reserve: DiskReserve;
  #keepsReserve = false;
  #isClosed = false;

  constructor(clock: Clock, device: DatabaseDevice, path: string) {
    const file = device.volume.find(path) ?? device.volume.link(path);
    file.database ??= emptyImage();
    super({ clock }, { from: file.database.rows });
    this.#device = device;
    this.#path = path;
    this.#image = file.database;
    this.#reserve = new DiskReserve({ clock, files: device }, path, () => this.#usage());
    this.#commits = new GroupCommit(
      { clock },
      { commit: (changes) => this.#commit(changes), probe: async () => this.#allocate(pageBytes) },
    );
    try {
      this.#allocate(pageBytes);
    } catch (error: unknown) {
      this.#commits.fail(error);
    }
  }

  override get state(): TablesState {
    return this.#commits.state;
  }

  override onState(listener: StateListener): void {
    this.#commits.onState(listener);
  }

  override view(...row: Parameters<MemoryTables['view']>): Uint8Array | undefined {
    assert(!this.#isClosed, 'a closed database is not read');
    return super.view(...row);
  }

  override visit(...walk: Parameters<MemoryTables['visit']>): void {
    assert(!this.#isClosed, 'a closed database is not read');
    super.visit(...walk);
  }

  keepReserve(): DiskReserve {
    this.#keepsReserve = true;
    this.#reserve.check();
    return this.#reserve;
  }

  override write(changes: readonly TableChange[], onBegin?: () => void, mayLinger?: boolean) {
    checkChanges(changes);
    return this.#commits.write(changes, onBegin, mayLinger);
  }

  override writeNow(changes: readonly TableChange[]): void {
    this.#commits.check();
    try {
      this.#device.step(this.#path);
      this.#allocate(copiedBytes(changes));
    } catch (error: unknown) {
      throw this.#commits.fail(error);
    }
    this.#apply(changes);
  }

  get copyBytes(): number {
    return this.#image.allocatedBytes;
  }

  async copyTo(path: string): Promise<void> {
    const { volume } = this.#device;
    if (volume.exists(path)) throw systemError('EEXIST', path);
    const image = copyImage(this.#image);
    const copy = volume.link(path);
    this.#device.extend(path, image.allocatedBytes);
    await this.#device.flush(path, image.allocatedBytes);
    copy.database = image;
  }

  override async close(): Promise<void> {
    await this.#commits.close();
    this.#reserve.stop();
    this.#isClosed = true;
  }

  async #commit(changes: readonly TableChange[]): Promise<void> {
    this.#allocate(copiedBytes(changes));
    this.#image.committing = { changes, usedBytes: this.#usedBytesAfter(changes) };
    await this.#device.flush(this.#path, copiedBytes(changes));
    this.#image.committing = undefined;
    this.#apply(changes);
    this.#device.onCommit(changes);
    if (this.#keepsReserve) this.#reserve.check();
  }

  #apply(changes: readonly TableChange[]): void {
    this.#image.usedBytes = this.#usedBytesAfter(changes);
    super.writeNow(changes);
  }

  #usedBytesAfter(changes: readonly TableChange[]): number {
    const latest = new Map(changes.map((it) => [`${it.table} ${bytesToMapKey(it.key)}`, it]));
    let { usedBytes } = this.#image;
    for (const { table, key, value } of latest.values()) {
      usedBytes += rowBytes(key, value) - rowBytes(key, this.view(table, key));
    }
    return usedBytes;
  }

  /** Finds room for new pages, growing the file if necessary. */
  #allocate(bytes: number): void {
    const device = this.#device;
    const endBytes = Math.ceil((this.#image.usedBytes + bytes) / pageBytes) * pageBytes;
    const growthBytes = endBytes - device.size(this.#path);
    if (device.isExhausted || growthBytes > device.space(this.#path).freeBytes) {
      throw new StorageError('NO_SPACE', { cause: systemError('ENOSPC', this.#path) });
    }
    if (growthBytes > 0) device.volume.file(this.#path).size = endBytes;
    this.#image.allocatedBytes = Math.max(this.#image.allocatedBytes, endBytes);
  }

  #usage(): PageUsage {
    const { allocatedBytes, usedBytes } = this.#image;
    return this.#device.isExhausted
      ? { allocatedBytes: this.#device.size(this.#path), reusableBytes: 0 }
      : { allocatedBytes, reusableBytes: allocatedBytes - usedBytes };
  }
}

/** A model of the integrity check that precedes opening a database. */
export function probeImage(image: DatabaseImage | undefined): ProbeResult {
  if (image === undefined) return { fault: 'is not a database' };
  const corrupt = findCorruptRow(metaRows(image.rows));
  if (corrupt !== undefined) return { fault: `has a corrupt metadata row, ${corrupt}` };
  const bytes = image.rows.get('meta', metaKeys.identity);
  return { identity: bytes && decodeIdentity(bytes) };
}

function rowBytes(key: Uint8Array, value: Uint8Array | undefined): number {
  return value === undefined ? 0 : key.length + value.length;
}

/** A transaction writes its rows and copies the path from the root of the tree. */
function copiedBytes(changes: readonly TableChange[]): number {
  return changes.reduce((sum, { key, value }) => sum + rowBytes(key, value), 4 * pageBytes);
}
