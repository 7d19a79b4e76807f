import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { formatHex } from '../../../../../src/base/bytes.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import { DurableStorage } from '../../../../../src/server/storage/records/durable-storage.ts';
import { PowerCutTables } from '../../../../support/disk/power-cut-tables.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];
const key = numberKey(1);
const all = { start: new Uint8Array(), limit: 1_000, bytesMax: 2 ** 40 };
const corrupt = { code: 'RECORD_DAMAGED' };

describe('a corrupt record', () => {
  let time: SimulatedTime;
  let disk: PowerCutTables;
  let storage: DurableStorage;
  let alarms: string[];

  function reopen(): void {
    storage = new DurableStorage(disk.tables);
    alarms = [];
    storage.corrupt.onFound((found) => alarms.push(formatHex(found)));
  }

  beforeEach(async () => {
    time = new SimulatedTime();
    disk = new PowerCutTables(new SimulatedHost(time));
    reopen();
    await put(textRecord(v2, 'two'));
    await put(textRecord(v1), numberKey(2));
    // Reopening discards the version cache.
    reopen();
    flip(key);
  });

  const put = (record: VersionedValue, at = key) =>
    time.settle(storage.applyBatch([{ key: at, record }]));
  const heal = (newest: VersionedValue | undefined) => time.settle(storage.repair(key, newest));

  /** Flips a bit directly in the table, bypassing the storage. */
  function flip(at: Uint8Array, place = -1): void {
    const bytes = disk.tables.get('data', at) ?? assert.fail('nothing to flip');
    const index = (place + bytes.length) % bytes.length;
    bytes[index] = (bytes[index] ?? 0) ^ 4;
    disk.tables.writeNow([{ table: 'data', key: at, value: bytes }]);
  }

  it('can be marked explicitly, and stays marked across restarts until repaired', async () => {
    await heal(textRecord(v2, 'two'));
    await time.settle(storage.markCorrupt([key]));
    assertCorrupt();
    reopen();
    assert.throws(() => storage.get(key), corrupt);
    await heal(textRecord(v3, 'three'));
    assertHolds(textRecord(v3, 'three'));
  });

  function assertCorrupt(): void {
    assert.throws(() => storage.get(key), corrupt);
    assert.throws(() => storage.versionOf(key), corrupt);
    assert.deepEqual(
      storage.range(all).map((found) => found.key[0]),
      [2],
    );
    assert.deepEqual(storage.corrupt.keys().map(formatHex), ['01']);
    assert.deepEqual(alarms, ['01']);
  }

  function assertHolds(record: VersionedValue | undefined): void {
    assert.deepEqual(storage.versionOf(key), record?.version);
    assert.deepEqual(storage.get(key)?.version, record?.version);
    assert.equal(storage.range(all).length, record === undefined ? 1 : 2);
    assert.deepEqual(storage.corrupt.keys(), []);
    assert.equal(disk.tables.count('damaged'), 0);
  }

  it('fails reads and is reported once', () => {
    assertCorrupt();
    assertCorrupt();
    assert.equal(storage.entryCount(), 2);
    assert.deepEqual(storage.versionOf(numberKey(2)), v1);
  });

  it('makes the newest clock unknown until it is repaired', async () => {
    assert.ok((storage.newestClock() ?? 0n) >= v1.clock);
    assertCorrupt();
    assert.equal(storage.newestClock(), undefined);
    await heal(textRecord(v2));
    assert.ok((storage.newestClock() ?? 0n) >= v2.clock);
  });

  it('is also detected by version reads, scans and writes', async () => {
    assert.throws(() => storage.versionOf(key), corrupt);
    assert.deepEqual(alarms, ['01']);
    reopen();
    storage.range(all);
    assert.deepEqual(alarms, ['01']);
    reopen();
    await put(textRecord(v3));
    assert.deepEqual(alarms, ['01']);
  });

  it('is safely overwritten by a newer write if its version was cached', async () => {
    await heal(textRecord(v2, 'two'));
    await put(textRecord(v2, 'two'));
    flip(key);
    assert.deepEqual(storage.newestVersionOf(key), v2);
    assert.deepEqual(await put(textRecord(v3)), [v3]);
    assertHolds(textRecord(v3));
    assert.deepEqual(alarms, []);
  });

  it('does not cause a write to be discarded because of its cached version', async () => {
    await heal(textRecord(v2, 'two'));
    await put(textRecord(v2, 'two'));
    disk.tables.writeNow([{ table: 'data', key, value: undefined }]);
    assert.deepEqual(await put(textRecord(v2, 'two')), [v2]);
    assertHolds(textRecord(v2));
  });

  it('stays repaired after a restart if a newer write arrived during the repair', async () => {
    assertCorrupt();
    const repaired = storage.repair(key, textRecord(v2, 'two'));
    const stored = storage.applyBatch([{ key, record: textRecord(v3) }]);
    await time.settle(Promise.all([repaired, stored]));
    assertHolds(textRecord(v3));
    disk.cut();
    reopen();
    assertHolds(textRecord(v3));
  });

  it('does not end a slice early', async () => {
    for (let number = 10; number < 20; number++) await put(textRecord(v1), numberKey(number));
    for (let number = 10; number < 19; number++) flip(numberKey(number));
    const slice = storage.range({ start: numberKey(9), limit: 1, bytesMax: 1 });
    assert.deepEqual(
      slice.map((found) => found.key[0]),
      [19],
    );
    assert.equal(alarms.length, 9);
  });

  it('accepts writes but still fails reads, even after a restart', async () => {
    assert.deepEqual(await put(textRecord(v3)), [v3]);
    assertCorrupt();
    disk.cut();
    reopen();
    assert.deepEqual(storage.corrupt.keys().map(formatHex), ['01']);
    assert.throws(() => storage.get(key), corrupt);
    assert.deepEqual(await put(textRecord(v1)), [v3]);
  });

  it('is never overwritten without its marker, even on power loss', async () => {
    for (const isFlushingKept of [true, false]) {
      storage.applyBatch([{ key, record: textRecord(v3) }]).catch(() => assert.fail('cut'));
      await time.advance(0);
      disk.cut(isFlushingKept);
      reopen();
      assert.throws(() => storage.versionOf(key), corrupt);
    }
  });

  it('is replaced by the newest record of the other replicas', async () => {
    assertCorrupt();
    await heal(textRecord(v3, 'three'));
    assertHolds(textRecord(v3));
    assert.equal(Buffer.from(storage.get(key)?.value?.bytes ?? []).toString(), 'three');
  });

  it('can be replaced by an older record, since its own version is unknown', async () => {
    await heal(textRecord(v1));
    assertHolds(textRecord(v1));
  });

  it('is deleted if no other replica has the key', async () => {
    await heal(undefined);
    assertHolds(undefined);
    assert.equal(storage.entryCount(), 1);
  });

  it('keeps a newer write that arrived before the repair', async () => {
    await put(textRecord(v3, 'three'));
    await heal(textRecord(v2, 'two'));
    assertHolds(textRecord(v3));
    reopen();
    assertHolds(textRecord(v3));
  });

  it('keeps a later write if no other replica has the key', async () => {
    await put(textRecord(v3));
    await heal(undefined);
    assertHolds(textRecord(v3));
  });

  it('keeps a newer write that is in flight during the repair', async () => {
    const store = storage.applyBatch([{ key, record: textRecord(v3) }]);
    const repaired = storage.repair(key, textRecord(v2));
    await time.settle(Promise.all([store, repaired]));
    assertHolds(textRecord(v3));
  });

  it('stays corrupt on a full disk and is repaired once there is space', async () => {
    disk.isFull = true;
    const store = storage.applyBatch([{ key, record: textRecord(v3) }]);
    const repaired = storage.repair(key, textRecord(v2));
    const [first, second] = await time.settle(Promise.allSettled([store, repaired]));
    assert.deepEqual([first.status, second.status], ['rejected', 'rejected']);
    assertCorrupt();
    disk.isFull = false;
    await time.advance(1_100);
    await heal(textRecord(v2));
    assertHolds(textRecord(v2));
  });

  it('stays corrupt if the repair is not durable', async () => {
    assertCorrupt();
    storage.repair(key, textRecord(v3)).catch(() => assert.fail('cut'));
    await time.advance(0);
    assertCorrupt();
    disk.cut();
    reopen();
    assertCorrupt();
  });

  it('is not purged by tombstone GC', async () => {
    await put({ version: v3, value: undefined });
    await time.settle(storage.remove([{ key, version: v3 }]));
    assertCorrupt();
    await heal(undefined);
    await time.settle(storage.remove([{ key, version: v3 }]));
    assertHolds(undefined);
  });

  it('is found in each of 200 records with a flipped bit', async () => {
    const random = new SeededRandom(7);
    const keys = Array.from({ length: 200 }, (_, index) => Uint8Array.of(3, index));
    for (const each of keys) await put(textRecord(v1, 'x'.repeat(random.below(30))), each);
    for (const each of keys) flip(each, random.below(30));
    assert.equal(storage.range({ ...all, start: numberKey(3) }).length, 0);
    assert.equal(alarms.length, 200);
    for (const each of keys) assert.throws(() => storage.get(each), corrupt);
    for (const each of keys) await time.settle(storage.repair(each, textRecord(v1)));
    assert.equal(storage.range({ ...all, start: numberKey(3) }).length, 200);
  });
});
