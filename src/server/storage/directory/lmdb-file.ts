import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

/**
 * Validates the structure of an LMDB file without LMDB, which crashes on a missing or malformed
 * page. The check takes the newer of the two meta pages, as LMDB does, and walks the main tree,
 * each named table and the free list. Every page must lie within the file, have the expected number
 * and type, and contain its entries. Records are verified later, by their checksums.
 *
 * A failed write can leave extra or partial pages at the end of the file, which is valid. So is a
 * file that ends early, provided that no tree references the missing pages.
 *
 * All branch pages are read, which proves that every leaf lies within the file. Leaves are sampled
 * evenly, up to a limit. The walk ends early if it runs out of time.
 *
 * The layout follows mdb.c in lmdb 3.5 (data version 2): a 24-byte page header, then entry offsets
 * relative to the end of that header. Numbers are little-endian.
 */

/** Bounds the cost of a check. */
export interface LmdbCheckLimits {
  /** Maximum number of leaves read per tree. */
  readonly leavesMax: number;
  /** Whether the time limit has passed. */
  readonly isOver: () => boolean;
}

export interface LmdbCheckResult {
  /** The problem, phrased to follow the file name in a message; `undefined` if none was found. */
  readonly fault: string | undefined;
  readonly pagesRead: number;
}

const pageHeaderBytes = 24;
const entryHeaderBytes = 8;
const magic = 0xbeefc0de;
const dataVersion = 2;
const kindBranch = 0x01;
const kindLeaf = 0x02;
const kindMeta = 0x08;
const flagBigValue = 0x01;
const flagTable = 0x02;
/** Page numbers have 48 bits and a branch has at least two children. */
const depthMax = 48;
const noPage = 0xffff_ffff_ffff_ffffn;

/** Checks a file. @throws the system error if the file cannot be read. */
export function checkLmdbFile(path: string, limits: LmdbCheckLimits): LmdbCheckResult {
  const descriptor = openSync(path, 'r');
  const check = new StructureCheck(descriptor, limits);
  try {
    check.walkAll();
    return { fault: undefined, pagesRead: check.pagesRead };
  } catch (error: unknown) {
    if (!(error instanceof Fault)) throw error;
    return { fault: error.message, pagesRead: check.pagesRead };
  } finally {
    closeSync(descriptor);
  }
}

class Fault extends Error {}

interface Tree {
  readonly depth: number;
  readonly root: bigint;
}

class StructureCheck {
  readonly #descriptor: number;
  readonly #limits: LmdbCheckLimits;
  readonly #fileBytes: number;
  #pageBytes = 4096;
  #page = Buffer.alloc(0);
  pagesRead = 0;

  constructor(descriptor: number, limits: LmdbCheckLimits) {
    this.#descriptor = descriptor;
    this.#limits = limits;
    this.#fileBytes = fstatSync(descriptor).size;
  }

  walkAll(): void {
    const [free, main] = this.#readMetaPages();
    for (const table of this.#walk(main)) this.#walk(table);
    this.#walk(free);
  }

  /** Returns the free list and the main tree from the newer meta page. */
  #readMetaPages(): readonly [Tree, Tree] {
    const first = this.#readMetaPage(0);
    this.#pageBytes = first.readUInt32LE(48);
    const isPower = (this.#pageBytes & (this.#pageBytes - 1)) === 0;
    if (this.#pageBytes < 512 || this.#pageBytes > 65_536 || !isPower) {
      throw new Fault(`is corrupt: it claims pages of ${this.#pageBytes} bytes`);
    }
    const second = this.#readMetaPage(this.#pageBytes);
    if (second.readUInt32LE(48) !== this.#pageBytes) {
      throw new Fault('is corrupt: its two meta pages disagree on the page size');
    }
    this.#page = Buffer.alloc(this.#pageBytes);
    const head = second.readBigUInt64LE(152) > first.readBigUInt64LE(152) ? second : first;
    return [treeAt(head, 48), treeAt(head, 96)];
  }

  #readMetaPage(position: number): Buffer {
    const head = Buffer.alloc(160);
    if (readSync(this.#descriptor, head, 0, head.length, position) !== head.length) {
      throw new Fault(`is truncated: it has ${this.#fileBytes} bytes and no complete header`);
    }
    if (head.every((byte) => byte === 0)) throw new Fault('is corrupt: its header is all zeros');
    if (head.readUInt32LE(24) !== magic || (head.readUInt16LE(18) & kindMeta) === 0) {
      throw new Fault('is not a Quorate database, or its header is corrupt');
    }
    const version = head.readUInt32LE(28) & 0xffff;
    if (version !== dataVersion) throw new Fault(`has unsupported LMDB format ${version}`);
    return head;
  }

  /** Walks a tree breadth-first. @returns the named tables that its leaves reference. */
  #walk({ depth, root }: Tree): readonly Tree[] {
    if (root === noPage) return [];
    if (depth < 1 || depth > depthMax) throw new Fault(`is corrupt: a tree of ${depth} levels`);
    let level: readonly number[] = [this.#locate(root)];
    for (let levels = depth; levels > 1; levels--) {
      const next: number[] = [];
      for (const number of level) {
        if (this.#isOver()) return [];
        this.#readBranch(number, next);
        if (next.length * this.#pageBytes > this.#fileBytes) {
          throw new Fault('is corrupt: a tree has more pages than the file');
        }
      }
      level = next;
    }
    return this.#readLeaves(level);
  }

  #readLeaves(leaves: readonly number[]): readonly Tree[] {
    const tables: Tree[] = [];
    const step = Math.max(1, leaves.length / this.#limits.leavesMax);
    for (let position = 0; position < leaves.length && !this.#isOver(); position += step) {
      const number = leaves[Math.floor(position)];
      if (number !== undefined) this.#readLeaf(number, tables);
    }
    return tables;
  }

  /** Checks the time every 64 pages, because reading the clock costs as much as a cached page. */
  #isOver(): boolean {
    return this.pagesRead % 64 === 63 && this.#limits.isOver();
  }

  #readBranch(number: number, children: number[]): void {
    const page = this.#readPage(number, kindBranch);
    for (const node of this.#nodesOf(number, page)) {
      const low = page.readUInt32LE(node);
      children.push(this.#locate(BigInt(low) + (BigInt(page.readUInt16LE(node + 4)) << 32n)));
    }
  }

  #readLeaf(number: number, tables: Tree[]): void {
    const page = this.#readPage(number, kindLeaf);
    let previousEnd = 0;
    for (const node of this.#nodesOf(number, page).sort((left, right) => left - right)) {
      // A corrupt size hides its key, and deleting the entry would overwrite its neighbors.
      if (node < previousEnd) throw corruptPage(number, 'its entries overlap');
      const flags = page.readUInt16LE(node + 4);
      const keyBytes = page.readUInt16LE(node + 6);
      if (keyBytes === 0) throw corruptPage(number, 'a key is empty');
      const value = node + entryHeaderBytes + keyBytes;
      const valueBytes = page.readUInt32LE(node);
      const isBig = (flags & flagBigValue) !== 0;
      const inside = isBig ? 24 : valueBytes;
      previousEnd = value + inside;
      if (previousEnd > page.length) throw corruptPage(number, 'an entry extends past its end');
      if (isBig) this.#locateRun(page.readBigUInt64LE(value), page.readBigUInt64LE(value + 16));
      if ((flags & flagTable) !== 0 && valueBytes >= 48) tables.push(treeAt(page, value));
    }
  }

  /** Returns the validated offsets of a page's entries. */
  #nodesOf(number: number, page: Buffer): number[] {
    const lower = page.readUInt16LE(20);
    const upper = page.readUInt16LE(22);
    if (lower > upper || pageHeaderBytes + upper > page.length || lower % 2 !== 0) {
      throw corruptPage(number, 'its entries overlap');
    }
    return Array.from({ length: lower / 2 }, (_, index) => {
      const node = pageHeaderBytes + page.readUInt16LE(pageHeaderBytes + 2 * index);
      if (node < pageHeaderBytes + upper || node + entryHeaderBytes > page.length) {
        throw corruptPage(number, 'an entry lies outside of it');
      }
      const keyEnd = node + entryHeaderBytes + page.readUInt16LE(node + 6);
      if (keyEnd > page.length) throw corruptPage(number, 'a key extends past its end');
      return node;
    });
  }

  #readPage(number: number, kind: number): Buffer {
    const page = this.#page;
    this.pagesRead++;
    const bytes = readSync(this.#descriptor, page, 0, page.length, number * this.#pageBytes);
    if (bytes !== page.length) throw this.#truncated(BigInt(number));
    if (page.readBigUInt64LE(0) !== BigInt(number)) {
      const isZero = page.every((byte) => byte === 0);
      throw corruptPage(number, isZero ? 'it is all zeros' : 'it has the wrong page number');
    }
    if ((page.readUInt16LE(18) & (kindBranch | kindLeaf)) !== kind) {
      throw corruptPage(number, 'it has the wrong page type');
    }
    return page;
  }

  /** Checks that a page lies within the file and returns its number. */
  #locate(number: bigint): number {
    this.#locateRun(number, 1n);
    return Number(number);
  }

  #locateRun(first: bigint, count: bigint): void {
    if (first < 2n) throw new Fault('is corrupt: a tree points to a meta page');
    const end = (first + count) * BigInt(this.#pageBytes);
    if (end > BigInt(this.#fileBytes)) throw this.#truncated(first);
  }

  #truncated(number: bigint): Fault {
    const pages = Math.floor(this.#fileBytes / this.#pageBytes);
    return new Fault(`is truncated: it needs page ${number} and has ${pages} pages`);
  }
}

function treeAt(bytes: Buffer, offset: number): Tree {
  return { depth: bytes.readUInt16LE(offset + 6), root: bytes.readBigUInt64LE(offset + 40) };
}

function corruptPage(number: number, problem: string): Fault {
  return new Fault(`is corrupt at page ${number}: ${problem}`);
}
