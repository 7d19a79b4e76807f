/** Commits of records that are already durable as Paxos proposals. */
import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import {
  compareVersions,
  newerVersion,
  type Version,
  versionAfter,
} from '../../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import { DurableStorage } from '../../../../../src/server/storage/records/durable-storage.ts';
import { PowerCutTables } from '../../../../support/disk/power-cut-tables.ts';
import { fc } from '../../../../support/fast-check.ts';
import {
  SeededRandom,
  SimulatedHost,
  SimulatedTime,
  settlePromises,
} from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';

const key = numberKey(1);
const v1 = versionAt(1);
const [next, second] = [versionAfter(v1), versionAfter(versionAfter(v1))];

function written(version: Version, madeAt = version.clock): VersionedValue {
  return { ...textRecord(version), origin: { madeAt, requestId: 'r', keyAbsentSince: undefined } };
}

describe('DurableStorage with an accepted record', () => {
  let time: SimulatedTime;
  let disk: PowerCutTables;
  let storage: DurableStorage;

  beforeEach(async () => {
    time = new SimulatedTime();
    disk = new PowerCutTables(new SimulatedHost(time), () => 10);
    storage = new DurableStorage(disk.tables);
    await time.settle(store(textRecord(v1)));
  });

  const store = (record: VersionedValue) => storage.applyBatch([{ key, record }]);
  const accept = (record: VersionedValue) =>
    time.settle(storage.propose([{ key, ballot: versionAt(5), record }]));
  const cut = () => {
    disk.cut();
    storage = new DurableStorage(disk.tables);
  };

  it('serves it immediately and applies it in the background', async () => {
    await accept(written(next));
    assert.deepEqual(storage.versionOf(key), v1);
    const flushes = disk.flushes;
    const stored = store(written(next));
    await settlePromises();
    assert.deepEqual(await stored, [next]);
    assert.deepEqual([storage.versionOf(key), storage.get(key)?.version], [next, next]);
    assert.equal(disk.flushes, flushes);
    await time.advance(120);
    assert.equal(disk.flushes, flushes + 1);
    assert.equal(storage.proposals.count, 0);
    assert.deepEqual(storage.versionOf(key), next);
  });

  it('applies it in the transaction of the next proposal', async () => {
    await accept(written(next));
    const flushes = disk.flushes;
    await store(written(next));
    await accept(written(second));
    assert.equal(disk.flushes, flushes + 1);
    cut();
    assert.deepEqual(storage.versionOf(key), next);
    assert.deepEqual(storage.proposalOf(key)?.record.version, second);
  });

  it('serves it until a newer record is durable, and flushes that without lingering', async () => {
    await accept(written(next));
    await store(written(next));
    const startMs = time.nowMs;
    const newer = store(textRecord(versionAt(2)));
    await time.advance(5);
    assert.deepEqual(storage.versionOf(key), next);
    assert.deepEqual(await time.settle(newer), [versionAt(2)]);
    assert.deepEqual(storage.versionOf(key), versionAt(2));
    assert.equal(time.nowMs - startMs, 10);
  });

  it('lists its key before it is applied', async () => {
    for (const number of [0, 2]) {
      const record = written(versionAfter(undefined));
      const created = { ballot: versionAt(5), record };
      await time.settle(storage.propose([{ key: numberKey(number), ...created }]));
      await storage.applyBatch([{ key: numberKey(number), record }]);
    }
    const keys = (start: number, limit: number) =>
      storage.keys({ start: numberKey(start), end: undefined }, limit).map(([byte]) => byte);
    assert.deepEqual(
      [keys(0, 9), keys(0, 1), keys(1, 9), keys(1, 1)],
      [[0, 1, 2], [0], [1, 2], [1]],
    );
  });

  it('ends a doubt with the commit, even if the next proposal follows at once', async () => {
    await accept(written(next));
    storage.proposals.doubt(key);
    await store(written(next));
    assert.equal(storage.proposals.isDoubted(key), false);
    await accept(written(second));
    assert.equal(storage.proposals.isDoubted(key), false);
  });

  it('ends a doubt with a newer put once it is durable, even if a proposal follows it', async () => {
    await accept(written(next));
    storage.proposals.doubt(key);
    const stored = store(textRecord(versionAt(9)));
    assert.equal(storage.proposals.isDoubted(key), true);
    await accept(written(versionAfter(versionAt(9))));
    await stored;
    assert.equal(storage.proposals.isDoubted(key), false);
  });

  it('keeps a doubt while it serves only an older record', async () => {
    await accept(written(second));
    storage.proposals.doubt(key);
    await time.settle(store(written(next)));
    assert.equal(storage.proposals.isDoubted(key), true);
  });

  it('keeps the key in doubt after a power loss until it is trusted or written', async () => {
    await accept(written(next));
    await store(written(next));
    cut();
    assert.deepEqual([storage.versionOf(key), storage.proposals.isDoubted(key)], [v1, true]);
    storage.proposals.trust(key);
    assert.deepEqual(storage.proposals.doubtedKeys(), []);
    cut();
    await accept(written(second));
    assert.equal(storage.proposals.isDoubted(key), true);
    await time.settle(store(textRecord(versionAt(9))));
    assert.equal(storage.proposals.isDoubted(key), false);
  });

  it('still bounds its clock after a power loss', async () => {
    const late = versionAt(90_000).clock;
    await accept(written(next, late));
    await store(written(next, late));
    cut();
    assert.ok((storage.newestClock() ?? 0n) >= late);
  });

  it('applies it when a full disk recovers, before its proposal is replaced', async () => {
    await accept(written(next));
    disk.isFull = true;
    await store(written(next));
    await time.advance(500);
    assert.deepEqual(storage.versionOf(key), next);
    disk.isFull = false;
    await time.advance(1_100);
    await accept(written(second));
    cut();
    assert.deepEqual(storage.versionOf(key), next);
  });

  it('reports it as the newest version while a full disk cannot apply it', async () => {
    await accept(written(next));
    disk.isFull = true;
    await store(written(next));
    await time.advance(500);
    assert.deepEqual(storage.newestVersionOf(key), next);
  });

  it('leaves nothing in doubt when it is closed', async () => {
    await accept(written(next));
    await store(written(next));
    await time.settle(storage.close());
    cut();
    assert.deepEqual([storage.versionOf(key), storage.proposals.doubtedKeys()], [next, []]);
  });

  it('recovers every acknowledged record after a power loss, or has its proposal in doubt', async () => {
    await fc.assert(
      fc.property(fc.nat(), async (seed) => {
        const random = new SeededRandom(seed);
        time = new SimulatedTime();
        disk = new PowerCutTables(new SimulatedHost(time), () => random.below(4));
        storage = new DurableStorage(disk.tables);
        let promised: Version | undefined;
        const promise = (version: Version | undefined) => {
          if (compareVersions(version, promised) > 0) promised = version;
        };
        for (let step = 0; step < 60; step++) {
          const current = storage;
          const record = written({ ...v1, number: 1 + random.below(50) });
          const accepted = current.proposalOf(key)?.record.version;
          const newest = newerVersion(current.newestVersionOf(key), accepted);
          if (random.fraction() < 0.6 && compareVersions(record.version, newest) > 0) {
            const ballot = versionAt(step);
            current.propose([{ key, ballot, record }]).catch(() => assert.fail('no disk fails'));
          }
          if (random.fraction() < 0.5) await time.advance(random.below(8));
          const held = current.applyBatch([{ key, record }]);
          held.then(([version]) => promise(version), assert.fail);
          if (random.fraction() < 0.5) await time.advance(random.below(8));
          promise(current.versionOf(key));
          if (random.fraction() > 0.2) continue;
          await settlePromises();
          disk.cut(random.fraction() < 0.5);
          storage = new DurableStorage(disk.tables);
          const doubted = storage.proposals.isDoubted(key) ? storage.proposalOf(key) : undefined;
          const known = newerVersion(storage.versionOf(key), doubted?.record.version);
          assert.ok(compareVersions(known, promised) >= 0);
          promised = storage.versionOf(key);
        }
      }),
      { numRuns: 100 },
    );
  });
});
