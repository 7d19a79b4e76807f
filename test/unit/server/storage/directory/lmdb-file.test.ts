import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import {
  checkLmdbFile,
  type LmdbCheckResult,
} from '../../../../../src/server/storage/directory/lmdb-file.ts';
import { LmdbTables } from '../../../../../src/server/storage/tables/lmdb-tables.ts';
import { temporaryFolder } from '../../../../support/processes.ts';

const everything = { leavesMax: 1_000_000, isOver: () => false };

describe('the LMDB structure check', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);
  const path = join(folder, 'bad.mdb');
  let good = Buffer.alloc(0);
  /** LMDB uses the system's page size, which is 16 KiB on Apple Silicon. */
  let pageBytes = 0;

  before(async () => {
    const tables = new LmdbTables({ clock: new SystemClock() }, join(folder, 'data.mdb'));
    pageBytes = readFileSync(join(folder, 'data.mdb')).readUInt32LE(48);
    // The data grows with the page size, so that the file has about as many pages on every system.
    const scale = pageBytes / 4_096;
    const keyCount = 2_000 * scale;
    // Several rounds produce free pages, branch pages and overflow pages.
    for (const round of [1, 2, 3]) {
      const changes = Array.from({ length: keyCount }, (_, index) => ({
        table: index % 10 === 0 ? ('hints' as const) : ('data' as const),
        key: Buffer.from(`key ${(index * 7919) % (keyCount + 3)}`),
        value: Buffer.alloc(index % (50 * scale) === 0 ? 9_000 * scale : 100, round),
      }));
      await tables.write(changes);
    }
    await tables.close();
    good = readFileSync(join(folder, 'data.mdb'));
  });

  function check(bytes: Uint8Array, limits = everything): LmdbCheckResult {
    writeFileSync(path, bytes);
    return checkLmdbFile(path, limits);
  }

  /** Checks the intact file with some bytes temporarily replaced. */
  function checkPatched(at: number, bytes: Uint8Array): LmdbCheckResult {
    const descriptor = openSync(path, 'r+');
    try {
      writeSync(descriptor, bytes, 0, bytes.length, at);
      return checkLmdbFile(path, everything);
    } finally {
      writeSync(descriptor, good, at, bytes.length, at);
      closeSync(descriptor);
    }
  }

  /** A modified copy of the file. */
  function changed(change: (bytes: Buffer) => void): Buffer {
    const bytes = Buffer.from(good);
    change(bytes);
    return bytes;
  }

  it('accepts an intact file and reads each page once', () => {
    const { fault, pagesRead } = check(good);
    assert.equal(fault, undefined);
    assert.ok(pagesRead > 40 && pagesRead < good.length / pageBytes, `${pagesRead} pages`);
  });

  it('accepts a partial write after the last page', () => {
    assert.equal(check(Buffer.concat([good, Buffer.alloc(3 * pageBytes + 17)])).fault, undefined);
  });

  it('respects the leaf and time limits', () => {
    assert.ok(check(good, { ...everything, leavesMax: 4 }).pagesRead < 30);
    const { fault } = check(good, { leavesMax: 1_000_000, isOver: () => true });
    assert.equal(fault, undefined);
  });

  it('reports truncation at any offset', () => {
    for (const bytes of [0, 1, 159, pageBytes, pageBytes + 100, 2 * pageBytes, 30_000]) {
      assert.match(check(good.subarray(0, bytes)).fault ?? '', /^is truncated/, `${bytes} bytes`);
    }
    const half = check(good.subarray(0, good.length / 2)).fault;
    assert.match(half ?? '', /^is truncated: it needs page \d+ and has \d+ pages$/);
  });

  it('rejects other file types and format versions', () => {
    const text = Buffer.alloc(good.length, 'some text ');
    assert.match(check(text).fault ?? '', /^is not a Quorate database/);
    assert.match(check(Buffer.alloc(good.length)).fault ?? '', /its header is all zeros/);
    const zeroed = changed((bytes) => bytes.fill(0, pageBytes, 2 * pageBytes));
    assert.match(check(zeroed).fault ?? '', /its header is all zeros/);
    const newer = changed((bytes) => bytes.writeUInt32LE(3, 28));
    assert.match(check(newer).fault ?? '', /has unsupported LMDB format 3$/);
    const odd = changed((bytes) => bytes.writeUInt32LE(4_000, 48));
    assert.match(check(odd).fault ?? '', /pages of 4000 bytes/);
  });

  it('detects any live page replaced by zeros, garbage or another page', () => {
    const { pagesRead } = check(good);
    const zeros = Buffer.alloc(pageBytes);
    const needed = Array.from({ length: good.length / pageBytes - 2 }, (_, index) => index + 2)
      .map((number) => number * pageBytes)
      .filter((at) => checkPatched(at, zeros).fault !== undefined);
    assert.equal(needed.length, pagesRead, 'all pages that a check at a sound file reads');
    for (const at of needed) {
      const garbage = Buffer.alloc(pageBytes, 0xab);
      assert.match(checkPatched(at, garbage).fault ?? '', /^is corrupt at page/);
      const other = at === 2 * pageBytes ? 3 * pageBytes : 2 * pageBytes;
      const moved = good.subarray(other, other + pageBytes);
      assert.match(checkPatched(at, moved).fault ?? '', /has the wrong page number|all zeros/);
    }
  });

  it('rejects an entry whose key is empty, or whose key or value has grown', () => {
    const entries = [...good.toString('latin1').matchAll(/key 1\d\d\d/g)].map(
      ({ index }) => index - 8,
    );
    // The entries at the end of a page would extend past it, which is a different check.
    const inner = entries.filter((at) => good[at] === 100 && at % pageBytes < pageBytes - 1_200);
    for (const [field, size, fault] of [
      [6, 0, /a key is empty$/],
      [6, 8 + 2, /its entries overlap$/],
      [6, 8 + 1_024, /its entries overlap$/],
      [0, 100 + 16, /its entries overlap$/],
    ] as const) {
      const bytes = changed((file) => {
        for (const at of inner) file.writeUInt16LE(size, at + field);
      });
      assert.match(check(bytes).fault ?? '', fault);
    }
  });

  it('never throws, whichever byte of a page is corrupt', () => {
    check(good);
    const root = Number(good.readBigUInt64LE(136)) * pageBytes;
    for (const start of [0, pageBytes, root]) {
      for (let at = start; at < start + 160; at++) {
        for (const value of [0x00, 0xff]) {
          const { fault } = checkPatched(at, Uint8Array.of(value));
          assert.ok(fault === undefined || fault.length > 10);
        }
      }
    }
  });

  it('terminates on a cyclic tree', () => {
    const head = good.readBigUInt64LE(152) > good.readBigUInt64LE(pageBytes + 152) ? 0 : pageBytes;
    const root = Number(good.readBigUInt64LE(head + 136)) * pageBytes;
    const leaf = good.subarray(root, root + pageBytes);
    assert.equal(leaf.readUInt16LE(18), 0x02);
    // Turn the main tree into a 50-level branch whose only child is itself.
    const loop = changed((bytes) => {
      bytes.writeUInt16LE(40, head + 96 + 6);
      bytes.writeUInt16LE(0x01, root + 18);
      for (let entry = 0; entry < leaf.readUInt16LE(20); entry += 2) {
        const node = root + 24 + leaf.readUInt16LE(24 + entry);
        bytes.writeUInt32LE(root / pageBytes, node);
        bytes.writeUInt16LE(0, node + 4);
      }
    });
    assert.match(check(loop).fault ?? '', /more pages than the file/);
  });
});
