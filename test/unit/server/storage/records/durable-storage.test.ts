import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { encodeText, formatHex } from '../../../../../src/base/bytes.ts';
import { compareVersions, type Version } from '../../../../../src/model/version.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { DurableStorage } from '../../../../../src/server/storage/records/durable-storage.ts';
import { LmdbTables } from '../../../../../src/server/storage/tables/lmdb-tables.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import type { Tables } from '../../../../../src/server/storage/tables/tables.ts';
import { storageConformance } from '../../../../support/conformance/storage.ts';
import { temporaryFolder } from '../../../../support/processes.ts';
import { SeededRandom } from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';

const clock = new SystemClock();
const folder = temporaryFolder();
after(folder.remove);

let opened = 0;

/** A storage that also closes its tables. */
async function open(tables: Tables): Promise<DurableStorage> {
  const storage = new DurableStorage(tables);
  const close = storage.close.bind(storage);
  storage.close = async () => {
    await close();
    await tables.close();
  };
  return storage;
}

storageConformance('DurableStorage in memory', () => open(new MemoryTables({ clock })));
storageConformance('DurableStorage in LMDB', () =>
  open(new LmdbTables({ clock }, join(folder.path, `data${opened++}.mdb`))),
);

describe('DurableStorage on a reopened LMDB database', () => {
  it('recovers acknowledged writes and known corrupt keys', async () => {
    const path = join(folder.path, 'again.mdb');
    const first = new LmdbTables({ clock }, path);
    const storage = new DurableStorage(first);
    const random = new SeededRandom(1);
    const newest = new Map<number, Version>();
    const stores = Array.from({ length: 500 }, async (_, index) => {
      const number = random.below(40);
      const record = textRecord(versionAt(random.below(100)), `value ${index}`);
      const [held] = await storage.applyBatch([{ key: numberKey(number), record }]);
      if (held && compareVersions(held, newest.get(number)) > 0) newest.set(number, held);
    });
    await Promise.all(stores);
    const corrupt = first.get('data', numberKey(7)) ?? assert.fail('nothing to damage');
    corrupt[corrupt.length - 1] = 0;
    first.writeNow([{ table: 'data', key: numberKey(7), value: corrupt }]);
    assert.throws(() => storage.get(numberKey(7)), { code: 'RECORD_DAMAGED' });
    await storage.applyBatch([{ key: numberKey(7), record: textRecord(versionAt(200)) }]);
    await storage.close();
    await first.close();

    const second = new LmdbTables({ clock }, path);
    const again = new DurableStorage(second);
    assert.deepEqual(again.corrupt.keys().map(formatHex), ['07']);
    for (const [number, version] of newest) {
      if (number === 7) assert.throws(() => again.get(numberKey(7)), { code: 'RECORD_DAMAGED' });
      else assert.deepEqual(again.get(numberKey(number))?.version, version);
    }
    await again.repair(numberKey(7), textRecord(versionAt(150)));
    assert.deepEqual(again.versionOf(numberKey(7)), versionAt(200));
    assert.equal(again.entryCount(), newest.size);
    await second.close();
  });

  /** Opens a database of 200 keys in which one byte of one key was flipped in the file. */
  async function openFlipped(name: string, flipped: number, place: number, bits: number) {
    const path = join(folder.path, name);
    const first = new LmdbTables({ clock }, path);
    const keys = Array.from({ length: 200 }, (_, number) => encodeText(`key ${1_000 + number}`));
    const record = textRecord(versionAt(1));
    await new DurableStorage(first).applyBatch(keys.map((key) => ({ key, record })));
    await first.close();
    const file = readFileSync(path);
    const key = keys[flipped] ?? assert.fail('no such key');
    for (let at = file.indexOf(key); at >= 0; at = file.indexOf(key, at + 1)) {
      file[at + place] = (file[at + place] ?? 0) ^ bits;
    }
    writeFileSync(path, file);
    const tables = new LmdbTables({ clock }, path);
    return { key, tables, storage: new DurableStorage(tables) };
  }

  /** Scans all records in slices of three. */
  function walk(storage: DurableStorage): void {
    let start: Uint8Array = new Uint8Array();
    for (let slices = 0; slices <= 200; slices++) {
      const last = storage.range({ start, limit: 3, bytesMax: 2 ** 20 }).at(-1);
      if (last === undefined) return;
      start = Buffer.concat([last.key, Uint8Array.of(0)]);
    }
    assert.fail('the walk goes round');
  }

  it('fails permanently when a corrupt key is longer than any valid key', async () => {
    // The byte before a key is the high byte of its length.
    const opened = await openFlipped('length.mdb', 150, -1, 0x04);
    const states: string[] = [];
    opened.tables.onState((state, error) => states.push(`${state} ${error?.cause}`));
    assert.throws(() => walk(opened.storage), { code: 'FAILED' });
    assert.match(states.join(), /^failed .*invalid length.*--rebuild/);
    await opened.tables.close();
  });

  it('fails permanently when a corrupt key breaks the key order', async () => {
    for (const [index, flipped] of [8, 32, 64, 96, 160, 184].entries()) {
      const opened = await openFlipped(`order${index}.mdb`, flipped, 6, 0x40);
      const states: string[] = [];
      opened.tables.onState((state, error) => states.push(`${state} ${error?.cause}`));
      assert.throws(() => walk(opened.storage), { code: 'FAILED' });
      assert.match(states.join(), /^failed .*out of order.*--rebuild/);
      const record = textRecord(versionAt(2));
      await assert.rejects(opened.storage.applyBatch([{ key: opened.key, record }]));
      await opened.tables.close();
    }
  });

  it('detects a corrupt key that preserves the key order', async () => {
    // Corrupt the last digit of the last key, 1199, so that it still sorts last.
    const { key, tables, storage } = await openFlipped('place.mdb', 199, 7, 0x04);
    walk(storage);
    assert.equal(tables.state, 'open');
    assert.equal(storage.corrupt.size, 1);
    assert.notDeepEqual(storage.corrupt.keys().map(formatHex), [formatHex(key)]);
    await tables.close();
  });
});
