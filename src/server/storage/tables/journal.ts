import { assert } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { recordChecksum } from './checksum.ts';
import { type TableChange, tableNames } from './tables.ts';

/** Where a journal is kept: a file that has its full size from the start. */
export interface JournalFile {
  /** All of it. */
  read(): Uint8Array;
  /** Replaces whole pages. Settles when they are durable. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  close(): Promise<void>;
}

/**
 * Changes in the order in which they became durable, each group in a frame, with one flush each. The
 * file is a ring: new frames take the place of old ones that are no longer needed.
 *
 * Frames begin on pages of their own, so a write that a power cut tears never touches another frame. The
 * pages are numbered on through all rounds, and a frame carries the number of its first one, so what is left
 * of an earlier round is not taken for new. Its checksum covers the id of the data too.
 *
 * The oldest frame is always kept, though its changes are no longer needed: if it cannot be read, the file
 * is not the one that was written.
 */
export class Journal {
  readonly #file: JournalFile;
  readonly #owner: Uint8Array;
  /** How many pages the file has. */
  readonly #pages: number;
  #oldest: number;
  #newest: number;
  /** The page after the newest frame. */
  #next: number;

  private constructor(
    file: JournalFile,
    owner: Uint8Array,
    { pages, oldest, newest, next }: Found,
  ) {
    this.#file = file;
    this.#owner = owner;
    this.#pages = pages;
    this.#oldest = oldest;
    this.#newest = newest;
    this.#next = next;
  }

  /** The contents of a new file, whose size stays: several times that of the largest group of changes. */
  static blank(owner: Uint8Array, size = 4 * 1024 * 1024): Uint8Array {
    const bytes = Buffer.alloc(size);
    bytes.set(encodeFrame({ page: 0, pages: size / pageBytes, owner }, []));
    return bytes;
  }

  /**
   * Reads what a file holds.
   *
   * @param owner the id of the data that it belongs to.
   * @param oldest the frame that {@link release} was last told, or 0.
   * @returns the journal and all changes after that frame; `undefined` if any may be lost.
   */
  static open(
    file: JournalFile,
    owner: Uint8Array,
    oldest: number,
  ): { readonly journal: Journal; readonly changes: readonly TableChange[] } | undefined {
    const bytes = asBuffer(file.read());
    const pages = bytes.length / pageBytes;
    const frameAt = (page: number) =>
      decodeFrame({ page, pages, owner }, bytes.subarray((page % pages) * pageBytes));
    const first = frameAt(oldest);
    if (first === undefined) return undefined;
    const changes: TableChange[] = [];
    let [newest, next] = [oldest, oldest + first.pages];
    for (;;) {
      const frame = frameAt(next) ?? frameAt(roundAfter(next, pages));
      if (frame === undefined) break;
      // It says how many pages it left unused: if there are more, what was there is damaged.
      if (frame.page - frame.skipped !== next) return undefined;
      changes.push(...frame.changes);
      newest = frame.page;
      next = frame.page + frame.pages;
    }
    // Frames are written one after the other, so there is none behind a torn one.
    for (let page = next; page < oldest + pages; page++) {
      if (frameAt(page) !== undefined) return undefined;
    }
    return { journal: new Journal(file, owner, { pages, oldest, newest, next }), changes };
  }

  /** The newest frame that is durable. */
  get newest(): number {
    return this.#newest;
  }

  /** Whether there is room for changes. */
  fits(changes: readonly TableChange[]): boolean {
    return this.#placeOf(pagesOf(changes)) !== undefined;
  }

  /** Adds changes that fit; one call at a time. */
  async append(changes: readonly TableChange[]): Promise<void> {
    const pages = pagesOf(changes);
    const place = this.#placeOf(pages);
    assert(place !== undefined, 'what is added to a journal fits');
    const where = { page: place, pages: this.#pages, owner: this.#owner };
    const frame = encodeFrame(where, changes, place - this.#next);
    await this.#file.write(frame, (place % this.#pages) * pageBytes);
    this.#newest = place;
    this.#next = place + pages;
  }

  /** Up to this frame all changes are durable elsewhere. */
  release(frame: number): void {
    this.#oldest = frame;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  /** Frames are whole: one that does not fit before the end of the file begins the next round. */
  #placeOf(pages: number): number | undefined {
    const round = roundAfter(this.#next, this.#pages);
    const place = this.#next + pages <= round ? this.#next : round;
    return place + pages <= this.#oldest + this.#pages ? place : undefined;
  }
}

interface Found {
  readonly pages: number;
  readonly oldest: number;
  readonly newest: number;
  readonly next: number;
}

/** The first page of the round that begins at a page or after it. */
function roundAfter(page: number, pages: number): number {
  return Math.ceil(page / pages) * pages;
}

const pageBytes = 4_096;

interface Frame {
  readonly page: number;
  readonly pages: number;
  /** How many pages are unused between it and the frame before. */
  readonly skipped: number;
  readonly changes: readonly TableChange[];
}

/** What a frame must say, beside its changes. */
interface Place {
  /** The number of its first page. */
  readonly page: number;
  /** How many the file has: one that was cut short is another file. */
  readonly pages: number;
  readonly owner: Uint8Array;
}

/**
 * The checksum of all after it, where the changes end, the pages of the file, those skipped before the frame,
 * and its first page in 6 bytes.
 */
const headerBytes = 4 + 4 + 2 + 2 + 6;
/** The table and whether it is a removal, the length of the key and that of the value. */
const changeHeaderBytes = 1 + 2 + 4;
const removal = 0x80;

function pagesOf(changes: readonly TableChange[]): number {
  return Math.ceil((headerBytes + changesBytes(changes)) / pageBytes);
}

/** How many bytes changes take in a frame. */
export function changesBytes(changes: readonly TableChange[]): number {
  let bytes = 0;
  for (const { key, value } of changes) {
    bytes += changeHeaderBytes + key.length + (value?.length ?? 0);
  }
  return bytes;
}

function encodeFrame(
  { page, pages, owner }: Place,
  changes: readonly TableChange[],
  skipped = 0,
): Buffer {
  const end = headerBytes + changesBytes(changes);
  const frame = Buffer.allocUnsafe(Math.ceil(end / pageBytes) * pageBytes);
  frame.writeUInt32LE(end, 4);
  frame.writeUInt16LE(pages, 8);
  frame.writeUInt16LE(skipped, 10);
  frame.writeUIntLE(page, 12, 6);
  let at = headerBytes;
  for (const { table, key, value } of changes) {
    frame[at] = tableNames.indexOf(table) | (value === undefined ? removal : 0);
    frame.writeUInt16LE(key.length, at + 1);
    frame.writeUInt32LE(value?.length ?? 0, at + 3);
    frame.set(key, at + changeHeaderBytes);
    at += changeHeaderBytes + key.length;
    if (value !== undefined) frame.set(value, at);
    at += value?.length ?? 0;
  }
  frame.fill(0, end);
  frame.writeUInt32LE(recordChecksum(owner, frame.subarray(0, end), 4), 0);
  return frame;
}

/** The frame that begins with some bytes, if it belongs to a place and is whole. */
function decodeFrame({ page, pages, owner }: Place, bytes: Buffer): Frame | undefined {
  if (bytes.length < headerBytes) return undefined;
  const end = bytes.readUInt32LE(4);
  const isHere = bytes.readUInt16LE(8) === pages && bytes.readUIntLE(12, 6) === page;
  if (!isHere || end < headerBytes || end > bytes.length) return undefined;
  const frame = bytes.subarray(0, end);
  if (recordChecksum(owner, frame, 4) !== frame.readUInt32LE(0)) return undefined;
  const changes: TableChange[] = [];
  for (let at = headerBytes; at < end; ) {
    const kind = frame.readUInt8(at);
    const keyAt = at + changeHeaderBytes;
    const valueAt = keyAt + frame.readUInt16LE(at + 1);
    const table = tableNames[kind & ~removal];
    at = valueAt + frame.readUInt32LE(at + 3);
    if (table === undefined) return undefined;
    const value = (kind & removal) === 0 ? frame.subarray(valueAt, at) : undefined;
    changes.push({ table, key: frame.subarray(keyAt, valueAt), value });
  }
  return {
    page,
    pages: Math.ceil(end / pageBytes),
    skipped: frame.readUInt16LE(10),
    changes,
  };
}
