import type { Clock } from '../../../src/runtime/clock.ts';
import { MemoryTables } from '../../../src/server/storage/tables/memory-tables.ts';
import { type TableChange, tableNames } from '../../../src/server/storage/tables/tables.ts';
import type { SeededRandom } from '../simulated-time.ts';

/**
 * What a crash does to data and directory entries that were not fsynced.
 *
 * - `lost`, `kept`: the power fails before any of it, or after all of it, has reached the disk.
 * - `torn`: the power fails after a random part has reached the disk.
 * - `cached`: only the process dies. The data stays readable, but a later power loss may drop it.
 */
export const unsyncedFates = ['lost', 'kept', 'torn', 'cached'] as const;

export type UnsyncedFate = (typeof unsyncedFates)[number];

export const pageBytes = 4_096;
const sectorBytes = 512;
const zeroPage = Buffer.alloc(pageBytes);

interface Write {
  readonly bytes: Uint8Array;
  readonly position: number;
  /** The kernel completes an O_DSYNC write even if its process dies. */
  readonly isWriteThrough: boolean;
}

/** The contents of a database file; see `SimulatedDatabase`. */
export interface DatabaseImage {
  readonly rows: MemoryTables;
  /** The size of the rows. */
  usedBytes: number;
  /** The end of the last page that a transaction has used. */
  allocatedBytes: number;
  /** A transaction that is being flushed. A crash keeps all of it or none. */
  committing: { readonly changes: readonly TableChange[]; readonly usedBytes: number } | undefined;
}

/** A sparse file. Pages are immutable, so copies of a file and written buffers share them. */
export class SimulatedFile {
  readonly #pages = new Map<number, Uint8Array>();
  #unsynced: Write[] = [];
  size = 0;
  database: DatabaseImage | undefined;

  /** Replaces the contents durably. */
  replace(contents: Uint8Array): void {
    this.#pages.clear();
    this.#unsynced = [];
    this.size = contents.length;
    for (let at = 0; at < contents.length; at += pageBytes) {
      const page = contents.subarray(at, at + pageBytes);
      if (!zeroPage.equals(page)) this.#store(new Uint8Array(page), at);
    }
  }

  read(): Uint8Array {
    const contents = Buffer.alloc(this.size);
    for (const [index, page] of this.#pages) {
      contents.set(page.subarray(0, this.size - index * pageBytes), index * pageBytes);
    }
    for (const { bytes, position } of this.#unsynced) contents.set(bytes, position);
    return contents;
  }

  /** Overwrites part of the file in the page cache. `bytes` must never be modified afterwards. */
  write(bytes: Uint8Array, position: number, isWriteThrough: boolean): void {
    if (position + bytes.length > this.size) throw new Error('a write past the end of the file');
    this.#unsynced.push({ bytes, position, isWriteThrough });
  }

  sync(): void {
    for (const { bytes, position } of this.#unsynced.splice(0)) this.#store(bytes, position);
  }

  /** Returns an independent copy, as the next process would find it after a crash. */
  afterCrash(fate: UnsyncedFate, random: SeededRandom): SimulatedFile {
    const copy = new SimulatedFile();
    copy.size = this.size;
    for (const [index, page] of this.#pages) copy.#pages.set(index, page);
    for (const write of this.#unsynced) {
      if (fate === 'torn') copy.#tear(write, random);
      else if (fate === 'cached' && !write.isWriteThrough) copy.#unsynced.push(write);
      else if (fate !== 'lost') copy.#store(write.bytes, write.position);
    }
    if (this.database === undefined) return copy;
    const { committing } = this.database;
    copy.database = copyImage(this.database);
    if (committing === undefined || fate === 'lost') return copy;
    if (fate === 'kept' || random.fraction() < 0.5) {
      copy.database.rows.writeNow(committing.changes);
      copy.database.usedBytes = committing.usedBytes;
    }
    return copy;
  }

  /** Each sector independently keeps none, all or the beginning of its new contents. */
  #tear({ bytes, position }: Write, random: SeededRandom): void {
    for (let at = 0; at < bytes.length; at += sectorBytes) {
      const keptBytes = random.pick([0, sectorBytes, random.below(64), random.below(sectorBytes)]);
      this.#store(bytes.subarray(at, at + keptBytes), position + at);
    }
  }

  #store(bytes: Uint8Array, position: number): void {
    for (let at = 0; at < bytes.length;) {
      const index = Math.floor((position + at) / pageBytes);
      const offset = (position + at) % pageBytes;
      const part = bytes.subarray(at, at + pageBytes - offset);
      at += part.length;
      if (part.length === pageBytes) {
        this.#pages.set(index, part);
      } else {
        const page = new Uint8Array(this.#pages.get(index) ?? zeroPage);
        page.set(part, offset);
        this.#pages.set(index, page);
      }
    }
  }
}

/** For components whose asynchronous operations are never used. */
export const stoppedClock: Clock = {
  monotonicMs: () => 0,
  realtimeMs: () => 0,
  schedule: () => ({ cancel: () => undefined }),
};

export function emptyImage(): DatabaseImage {
  const rows = new MemoryTables({ clock: stoppedClock });
  return { rows, usedBytes: 0, allocatedBytes: 0, committing: undefined };
}

/** Copies the committed rows of an image. */
export function copyImage({ rows, usedBytes, allocatedBytes }: DatabaseImage): DatabaseImage {
  const copy = { ...emptyImage(), usedBytes, allocatedBytes };
  const changes: TableChange[] = [];
  for (const table of tableNames) {
    const all = { start: new Uint8Array(), end: undefined };
    rows.visit(table, all, false, (key, value) => changes.push({ table, key, value }) > 0);
  }
  copy.rows.writeNow(changes);
  return copy;
}
