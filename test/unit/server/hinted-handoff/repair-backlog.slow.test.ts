import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, afterEach, beforeEach, describe, it } from 'node:test';
import { encodeText, formatHex } from '../../../../src/base/bytes.ts';
import { byteOrderedPartitioner } from '../../../../src/model/partitioner.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { compareVersions } from '../../../../src/model/version.ts';
import { recordBytes, type VersionedValue } from '../../../../src/model/versioned-value.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import {
  defaultHintLimits,
  type Hint,
  type HintLimits,
} from '../../../../src/server/hinted-handoff/hint-store.ts';
import { RepairBacklog } from '../../../../src/server/hinted-handoff/repair-backlog.ts';
import { DurableState } from '../../../../src/server/storage/state/durable-state.ts';
import {
  initialNodeState,
  type NodeState,
} from '../../../../src/server/storage/state/node-state.ts';
import { MemoryStateFile } from '../../../../src/server/storage/state/state-file.ts';
import { LmdbTables } from '../../../../src/server/storage/tables/lmdb-tables.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import {
  collectRange,
  type Entry,
  type Tables,
} from '../../../../src/server/storage/tables/tables.ts';
import { contextOf, ringOf } from '../../../support/cluster/node-context.ts';
import { PowerCutTables } from '../../../support/disk/power-cut-tables.ts';
import { fc } from '../../../support/fast-check.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { heapGrowth } from '../../../support/runtime/heap-growth.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import {
  arbitraryKey,
  arbitraryRecord,
  numberKey,
  textRecord,
  versionAt,
} from '../../model/samples.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];

/** Tokens 0 to 63 are on a, b, c; 64 to 127 on b, c, d; 128 to 191 on c, d, a; then d, a, b. */
const ring = ringOf('a', 'b', 'c', 'd');

const newState = () =>
  new DurableState(new MemoryStateFile(initialNodeState), (error) => assert.fail(error));

const folder = temporaryFolder();
after(folder.remove);
let files = 0;

/** The backends under test. Their writes complete independently of the store's simulated clock. */
const kinds: readonly { readonly name: string; readonly open: () => Tables }[] = [
  { name: 'MemoryTables', open: () => new MemoryTables({ clock: new SystemClock() }) },
  {
    name: 'LmdbTables',
    open: () =>
      new LmdbTables({ clock: new SystemClock() }, join(folder.path, `hints${files++}.mdb`)),
  },
];

for (const { name, open } of kinds) {
  describe(`a RepairBacklog on ${name}`, () => {
    let time: SimulatedTime;
    let tables: Tables;
    let backlog: RepairBacklog;

    /** Opens node a's backlog over the existing tables. */
    const reopen = (limits: Partial<HintLimits> = {}) => {
      backlog = new RepairBacklog({
        ...contextOf(new SimulatedHost(time), ring),
        state: newState(),
        tables,
        limits: { ...defaultHintLimits, ...limits },
      });
    };

    beforeEach(() => {
      time = new SimulatedTime();
      tables = open();
      reopen();
    });

    afterEach(() => tables.close());

    const keep = (key: number, record: VersionedValue, target = 'b') =>
      backlog.hints.keep(target, numberKey(key), record);
    const kept = (target = 'b') =>
      [...backlog.hints.hintsFor(target)].map(({ key, record }) => [key[0], record.version]);
    const dirtyOf = (target = 'b') => backlog.dirty.of(target).tokens();

    it('reports whether any replica may be missing older writes in a set of tokens', async () => {
      keep(7, textRecord(v2));
      const isClear = (token: number, { clock } = v3) =>
        backlog.isClear(TokenSet.of([token, 9]), clock, ['b', 'c']);
      assert.deepEqual([isClear(7), isClear(8), isClear(7, v2)], [false, true, true]);
      backlog.hints.removeHint('b', numberKey(7), v2);
      assert.equal(isClear(7), true);
      await backlog.dirty.mark('c', TokenSet.of([7]));
      assert.deepEqual([isClear(7, v1), isClear(8, v1)], [false, true]);
      assert.equal(backlog.isClear(TokenSet.of([7]), v1.clock, ['b']), true);
      backlog.dirty.unmark('c', TokenSet.of([7]));
      // Above the scan limit, the result is conservatively false.
      for (let index = 0; index <= 10_000; index++) {
        backlog.hints.keep('b', Uint8Array.of(70, index >> 8, index), textRecord(v2));
      }
      assert.equal(isClear(7), false);
    });

    it('returns hints with their original records, oldest first', () => {
      keep(3, textRecord(v1, 'one'));
      keep(1, { version: v2, value: undefined });
      assert.deepEqual(kept(), [
        [3, v1],
        [1, v2],
      ]);
      const [first, second] = backlog.hints.hintsFor('b');
      // The clone turns the decoded Buffer into a plain Uint8Array, like that of the expected record.
      assert.deepEqual(structuredClone(first?.record), textRecord(v1, 'one'));
      assert.equal(second?.record.value, undefined);
    });

    it('keeps long keys out of the heap, and still tells them apart', async () => {
      const keyOf = (index: number) => Buffer.from(String(index).padStart(1_024, 'F'));
      for (let index = 0; index < 5_000; index++)
        backlog.hints.keep('b', keyOf(index), textRecord(v1));
      await backlog.hints.settled();
      const loaded = [backlog];
      const bytes = await heapGrowth(async () => reopen());
      loaded.push(backlog);
      assert.ok(bytes < 5_000 * 600, `the index takes ${bytes} bytes`);
      for (const { hints } of loaded) {
        hints.removeHint('b', keyOf(0), v1);
        const [first] = hints.hintsFor('b');
        assert.equal(formatHex(first?.key ?? new Uint8Array()), formatHex(keyOf(1)));
        assert.equal(hints.dropHints('b'), 4_999);
      }
      assert.deepEqual(dirtyOf(), [ring.partitioner.tokenOf(keyOf(1))]);
      await Promise.all(loaded.map((each) => each.hints.settled()));
    });

    it('stores hints separately per target', () => {
      keep(1, textRecord(v1), 'b');
      keep(1, textRecord(v2), 'c');
      backlog.hints.removeHint('b', numberKey(1), v1);
      assert.deepEqual(kept('b'), []);
      assert.deepEqual(kept('c'), [[1, v2]]);
      assert.equal(backlog.hints.hintSummary('d').count, 0);
    });

    it('replaces a hint with a newer version in the same position', () => {
      keep(1, textRecord(v2));
      keep(2, textRecord(v1));
      keep(1, textRecord(v3));
      keep(1, textRecord(v1));
      assert.deepEqual(kept(), [
        [1, v3],
        [2, v1],
      ]);
      assert.equal(backlog.hints.hintSummary('b').count, 2);
    });

    it('shares no memory with the key it was given', () => {
      const key = numberKey(1);
      backlog.hints.keep('b', key, textRecord(v1));
      key.fill(9);
      assert.deepEqual(kept(), [[1, v1]]);
    });

    it('deletes a delivered hint only if its version matches', () => {
      keep(1, textRecord(v2));
      backlog.hints.removeHint('b', numberKey(1), v1);
      backlog.hints.removeHint('b', numberKey(1), v3);
      backlog.hints.removeHint('b', numberKey(2), v2);
      assert.deepEqual(kept(), [[1, v2]]);
      backlog.hints.removeHint('b', numberKey(1), v2);
      assert.deepEqual(kept(), []);
      assert.deepEqual(backlog.hints.hintSummary('b'), {
        count: 0,
        bytes: 0,
        oldestAgeMs: undefined,
        dropped: 0,
      });
    });

    it('marks the token dirty above the count limit, but still accepts newer versions', () => {
      reopen({ hintsPerTargetMax: 2 });
      for (const key of [5, 9, 200, 100]) keep(key, textRecord(v1));
      keep(5, textRecord(v2));
      assert.deepEqual(kept(), [
        [5, v2],
        [9, v1],
      ]);
      assert.deepEqual(dirtyOf(), [100, 200]);
      assert.equal(backlog.hints.hintSummary('b').dropped, 2);
      assert.deepEqual(dirtyOf('c'), []);
    });

    it('marks the token dirty above the byte limit', () => {
      const record = textRecord(v1, 'x'.repeat(100));
      reopen({ hintBytesPerTargetMax: 2 * recordBytes(numberKey(1), record) });
      for (const key of [1, 2, 3]) keep(key, record);
      assert.equal(backlog.hints.hintSummary('b').count, 2);
      assert.deepEqual(dirtyOf(), [3]);
      backlog.hints.removeHint('b', numberKey(1), v1);
      keep(4, record);
      assert.equal(backlog.hints.hintSummary('b').count, 2);
      assert.equal(backlog.hints.hintSummary('b').dropped, 1);
    });

    it('drops the older hint when its replacement does not fit', () => {
      const small = textRecord(v1, 'x');
      reopen({ hintBytesPerTargetMax: 200 });
      keep(1, small);
      keep(1, textRecord(v2, 'x'.repeat(1_000)));
      assert.deepEqual(kept(), []);
      assert.deepEqual(dirtyOf(), [1]);
      assert.equal(backlog.hints.hintSummary('b').bytes, 0);
    });

    it('drops an undeliverable hint and marks its token dirty', () => {
      keep(1, textRecord(v1));
      backlog.hints.abandonHint('b', numberKey(1), v1);
      assert.deepEqual(kept(), []);
      assert.deepEqual(dirtyOf(), [1]);
      assert.equal(backlog.hints.hintSummary('b').dropped, 1);
    });

    it('keeps a hint that is newer than the abandoned one', () => {
      keep(1, textRecord(v2));
      backlog.hints.abandonHint('b', numberKey(1), v1);
      assert.deepEqual(kept(), [[1, v2]]);
    });

    it('expires hints by the age of their first version', async () => {
      reopen({ hintAgeMsMax: 1_000 });
      keep(1, textRecord(v1));
      keep(2, textRecord(v1));
      await time.advance(600);
      keep(1, textRecord(v2));
      keep(3, textRecord(v1));
      await time.advance(399);
      backlog.hints.expireHints('b');
      assert.equal(backlog.hints.hintSummary('b').count, 3);
      assert.equal(backlog.hints.hintSummary('b').oldestAgeMs, 999);
      await time.advance(1);
      backlog.hints.expireHints('b');
      assert.deepEqual(kept(), [[3, v1]]);
      assert.deepEqual(dirtyOf(), [1, 2]);
      assert.equal(backlog.hints.hintSummary('b').oldestAgeMs, 400);
    });

    it('preserves order, count, bytes and the oldest hint across a restart', async () => {
      const deleted = { version: v2, value: undefined };
      const expiring = { version: v1, value: { ...text('late'), expireTimeMs: 1_800_000_000_000 } };
      keep(3, textRecord(v1, 'one'));
      keep(9, deleted);
      await time.advance(500);
      keep(4, expiring);
      keep(3, textRecord(v3, 'three'));
      keep(7, textRecord(v1), 'd');
      backlog.hints.removeHint('b', numberKey(9), v2);
      keep(5, deleted);
      const before = [...backlog.hints.hintsFor('b')];
      const summary = backlog.hints.hintSummary('b');
      await backlog.hints.settled();
      await time.advance(250);
      reopen();
      assert.deepEqual([...backlog.hints.hintsFor('b')].map(plain), before.map(plain));
      assert.deepEqual(backlog.hints.hintSummary('b'), { ...summary, oldestAgeMs: 750 });
      assert.deepEqual(kept('d'), [[7, v1]]);
      keep(6, textRecord(v1));
      await backlog.hints.settled();
      reopen();
      assert.deepEqual(kept(), [
        [3, v3],
        [4, v1],
        [5, v2],
        [6, v1],
      ]);
      assert.deepEqual(dirtyOf(), []);
    });

    it('measures age across a restart', async () => {
      keep(1, textRecord(v1));
      await backlog.hints.settled();
      await time.advance(999);
      reopen({ hintAgeMsMax: 1_000 });
      backlog.hints.expireHints('b');
      assert.equal(backlog.hints.hintCount('b'), 1);
      await time.advance(1);
      backlog.hints.expireHints('b');
      assert.deepEqual([backlog.hints.hintCount('b'), dirtyOf()], [0, [1]]);
      await backlog.hints.settled();
      assert.equal(tables.count('hints'), 0);
    });

    it('deletes the rows of delivered and dropped hints', async () => {
      for (const key of [1, 2, 3, 4]) keep(key, textRecord(v1));
      await backlog.hints.settled();
      backlog.hints.removeHint('b', numberKey(1), v1);
      backlog.hints.abandonHint('b', numberKey(2), v1);
      await backlog.hints.settled();
      assert.equal(tables.count('hints'), 2);
      assert.equal(backlog.hints.dropHints('b'), 2);
      await backlog.hints.settled();
      assert.equal(tables.count('hints'), 0);
      reopen();
      assert.equal(backlog.hints.hintCount('b'), 0);
    });

    it('drops all hints of a target on request and marks their tokens dirty', () => {
      for (const key of [1, 2, 100]) keep(key, textRecord(v1));
      keep(1, textRecord(v1), 'c');
      assert.equal(backlog.hints.dropHints('b'), 3);
      assert.deepEqual(dirtyOf(), [1, 2, 100]);
      assert.deepEqual([backlog.hints.hintCount('b'), backlog.hints.hintCount('c')], [0, 1]);
      assert.equal(backlog.hints.hintSummary('b').dropped, 3);
      assert.equal(backlog.hints.dropHints('b'), 0);
    });

    it('reflects additions and removals during iteration', () => {
      for (const key of [1, 2, 3]) keep(key, textRecord(v1));
      const walk = backlog.hints.hintsFor('b');
      assert.equal(walk.next().value?.key[0], 1);
      backlog.hints.removeHint('b', numberKey(2), v1);
      keep(4, textRecord(v1));
      assert.deepEqual(
        [...walk].map(({ key }) => key[0]),
        [3, 4],
      );
    });

    /** Simulates bit rot in one byte of a row. */
    const damage = async (row: number, offset: number) => {
      await backlog.hints.settled();
      const { key, value } = rows(tables)[row] ?? assert.fail('no such row');
      const flipped = Uint8Array.from(value);
      const at = offset < 0 ? flipped.length + offset : offset;
      flipped[at] = (flipped[at] ?? 0) ^ 1;
      await tables.write([{ table: 'hints', key, value: flipped }]);
    };

    it('drops a corrupt hint, marks its token dirty and continues', async () => {
      for (const key of [1, 2, 3]) keep(key, textRecord(v1));
      await damage(1, -1);
      assert.deepEqual(kept(), [
        [1, v1],
        [3, v1],
      ]);
      assert.deepEqual([dirtyOf(), dirtyOf('c')], [[2], []]);
      await backlog.hints.settled();
      assert.deepEqual([tables.count('hints'), backlog.hints.hintSummary('b').dropped], [2, 1]);
    });

    it('marks the token of a record found corrupt at startup', async () => {
      for (const key of [1, 2, 3]) keep(key, textRecord(v1));
      await damage(1, -1);
      reopen();
      assert.deepEqual([dirtyOf(), dirtyOf('c')], [[2], []]);
      assert.equal(backlog.hints.hintCount('b'), 2);
      await backlog.hints.settled();
      assert.equal(tables.count('hints'), 2);
    });

    it('marks all tokens of all nodes if a row header is corrupt', async () => {
      for (const key of [1, 2, 3]) keep(key, textRecord(v1));
      await damage(1, 15);
      reopen();
      assert.equal(dirtyOf('b').length, 192);
      assert.deepEqual(dirtyOf('c'), tokensFrom(0, 191));
      assert.deepEqual(dirtyOf('d'), tokensFrom(64, 255));
      assert.deepEqual(kept(), [
        [1, v1],
        [3, v1],
      ]);
      await backlog.hints.settled();
      assert.equal(tables.count('hints'), 2);
    });

    it('detects corruption in any byte of a row', async () => {
      keep(1, textRecord(v1));
      await backlog.hints.settled();
      const [row] = rows(tables);
      for (let offset = 0; offset < (row?.value.length ?? 0); offset++) {
        await damage(0, offset);
        reopen();
        assert.deepEqual(
          [backlog.hints.hintCount('b'), backlog.dirty.of('b').has(1)],
          [0, true],
          `${offset}`,
        );
        await backlog.hints.settled();
        keep(1, textRecord(v1));
      }
    });

    it('detects a row stored under the wrong key', async () => {
      keep(1, textRecord(v1), 'b');
      keep(2, textRecord(v1), 'c');
      await backlog.hints.settled();
      const [ofB, ofC] = rows(tables);
      assert.ok(ofB !== undefined && ofC !== undefined);
      await tables.write([{ table: 'hints', key: ofB.key, value: ofC.value }]);
      reopen();
      assert.deepEqual([backlog.hints.hintCount('b'), backlog.hints.hintCount('c')], [0, 1]);
      assert.ok(backlog.dirty.of('b').has(1));
    });

    it('reloads a hint addressed to the local node', async () => {
      keep(1, textRecord(v1), 'a');
      await backlog.hints.settled();
      reopen();
      assert.deepEqual([kept('a'), dirtyOf('a'), dirtyOf('b')], [[[1, v1]], [], []]);
    });

    it('marks the current replicas dirty for the hints of a removed node', async () => {
      keep(70, textRecord(v1), 'gone');
      await backlog.hints.settled();
      reopen();
      assert.deepEqual([dirtyOf('b'), dirtyOf('c'), dirtyOf('d')], [[70], [70], [70]]);
      await backlog.hints.settled();
      assert.equal(tables.count('hints'), 0);
    });

    it('covers every missed write with its newest hint or a dirty token', async () => {
      const writes = fc.array(fc.tuple(arbitraryKey, arbitraryRecord), { maxLength: 30 });
      const limits = fc.tuple(
        fc.integer({ min: 1, max: 10 }),
        fc.integer({ min: 100, max: 3_000 }),
      );
      const check = async (
        written: readonly (readonly [Uint8Array, VersionedValue])[],
        [hintsPerTargetMax, hintBytesPerTargetMax]: readonly [number, number],
      ) => {
        reopen({ hintsPerTargetMax, hintBytesPerTargetMax });
        for (const [key, record] of written) backlog.hints.keep('b', key, record);
        const found = [...backlog.hints.hintsFor('b')];
        const { count, bytes } = backlog.hints.hintSummary('b');
        const byKey = new Map(found.map((hint) => [formatHex(hint.key), hint.record.version]));
        assert.deepEqual([count, byKey.size], [found.length, found.length]);
        assert.ok(count <= hintsPerTargetMax && bytes <= hintBytesPerTargetMax);
        const each = found.map(({ key, record }) => recordBytes(key, record));
        assert.equal(
          bytes,
          each.reduce((sum, one) => sum + one, 0),
        );
        for (const [key, record] of written) {
          const isKept = compareVersions(byKey.get(formatHex(key)), record.version) >= 0;
          const isDirty = backlog.dirty.of('b').has(byteOrderedPartitioner.tokenOf(key));
          assert.ok(isKept || isDirty, formatHex(key));
        }
        await backlog.hints.settled();
        reopen();
        assert.deepEqual([...backlog.hints.hintsFor('b')].map(plain), found.map(plain));
        assert.deepEqual(
          [backlog.hints.hintCount('b'), backlog.hints.hintSummary('b').bytes],
          [count, bytes],
        );
        backlog.hints.dropHints('b');
        await backlog.hints.settled();
        assert.equal(tables.count('hints'), 0);
      };
      await fc.assert(fc.property(writes, limits, check), { numRuns: 50 });
    });
  });
}

describe('a RepairBacklog on a disk that fails', () => {
  let time: SimulatedTime;
  let disk: PowerCutTables;
  let state: DurableState<NodeState>;
  let backlog: RepairBacklog;

  const reopen = () => {
    const { tables } = disk;
    const context = contextOf(new SimulatedHost(time), ring);
    backlog = new RepairBacklog({ ...context, state, tables, limits: defaultHintLimits });
  };

  beforeEach(() => {
    time = new SimulatedTime();
    disk = new PowerCutTables(new SimulatedHost(time));
    state = newState();
    reopen();
  });

  const keep = (key: number, version = v1) =>
    backlog.hints.keep('b', numberKey(key), textRecord(version));

  it('marks tokens dirty while the disk is full, then stores hints again', async () => {
    keep(1);
    await time.advance(10);
    disk.isFull = true;
    for (const key of [1, 2, 3]) keep(key, v2);
    await time.advance(10);
    assert.deepEqual(backlog.dirty.of('b').tokens(), [1, 2, 3]);
    assert.deepEqual(
      [backlog.hints.hintCount('b'), backlog.hints.hintSummary('b').dropped],
      [0, 3],
    );
    keep(4);
    await time.advance(10);
    assert.deepEqual(backlog.dirty.of('b').tokens(), [1, 2, 3, 4]);
    disk.isFull = false;
    await time.advance(2_000);
    keep(5);
    await time.advance(10);
    disk.cut();
    reopen();
    const found = [...backlog.hints.hintsFor('b')].map(({ key }) => key[0]);
    // The older hint for key 1 is still on disk. Redelivering it is harmless.
    assert.deepEqual(found, [1, 5]);
  });

  it('marks the token dirty when the disk fails', async () => {
    disk.failFlush(1);
    keep(1);
    keep(2);
    await time.advance(10);
    assert.deepEqual(backlog.dirty.of('b').tokens(), [1, 2]);
    assert.equal(backlog.hints.hintCount('b'), 0);
  });

  it('ignores the failed write of a hint that was replaced or delivered', async () => {
    disk.failFlush(1);
    keep(1);
    backlog.hints.removeHint('b', numberKey(1), v1);
    await time.advance(10);
    assert.ok(backlog.dirty.of('b').isEmpty);
  });

  it('keeps the newer of two rows left for one key by a full disk', async () => {
    keep(1);
    await time.advance(10);
    disk.isFull = true;
    backlog.hints.removeHint('b', numberKey(1), v1);
    await time.advance(10);
    disk.isFull = false;
    await time.advance(2_000);
    keep(1, v3);
    await time.advance(10);
    assert.equal(disk.tables.count('hints'), 2);
    disk.cut();
    reopen();
    assert.deepEqual(
      [...backlog.hints.hintsFor('b')].map(({ record }) => record.version),
      [v3],
    );
    await time.advance(10);
    assert.equal(disk.tables.count('hints'), 1);
    assert.ok(backlog.dirty.of('b').isEmpty);
  });

  it('recovers flushed hints after a power loss', async () => {
    keep(1);
    await time.advance(10);
    keep(2);
    disk.cut();
    reopen();
    assert.deepEqual(
      [...backlog.hints.hintsFor('b')].map(({ key }) => key[0]),
      [1],
    );
  });

  it('removes a row only after the mark for it is durable', async () => {
    let isDurable = () => {};
    const file = new MemoryStateFile(initialNodeState);
    file.write = () =>
      new Promise((resolve) => {
        isDurable = resolve;
      });
    state = new DurableState(file, (error) => assert.fail(error));
    reopen();
    keep(1);
    await time.advance(10);
    backlog.hints.abandonHint('b', numberKey(1), v1);
    await time.advance(10);
    assert.equal(backlog.hints.hintCount('b'), 0);
    assert.equal(disk.tables.count('hints'), 1);
    isDurable();
    await time.advance(10);
    assert.equal(disk.tables.count('hints'), 0);
  });
});

describe('the dirty tokens of a RepairBacklog', () => {
  const noFailure = (error: Error) => assert.fail(error);
  const open = (file: MemoryStateFile<NodeState>) => {
    const clock = new SimulatedHost(new SimulatedTime());
    const state = new DurableState(file, noFailure);
    const context = { ...contextOf(clock, ring), limits: defaultHintLimits };
    const backlog = new RepairBacklog({ ...context, state, tables: new MemoryTables({ clock }) });
    return { backlog, state };
  };
  const dirtyIn = (file: MemoryStateFile<NodeState>, target: string) =>
    file.read().dirty.get(target)?.tokens();

  it('survive a restart once the mark resolves', async () => {
    const file = new MemoryStateFile(initialNodeState);
    const { backlog } = open(file);
    const marked = backlog.dirty.mark('b', TokenSet.of([1, 2]));
    assert.deepEqual(backlog.dirty.of('b').tokens(), [1, 2]);
    assert.equal(dirtyIn(file, 'b'), undefined);
    await marked;
    assert.deepEqual(dirtyIn(file, 'b'), [1, 2]);
    const again = open(file).backlog;
    assert.deepEqual(again.dirty.of('b').tokens(), [1, 2]);
    assert.ok(again.dirty.of('c').isEmpty);
  });

  it('accumulate, and are cleared individually', async () => {
    const file = new MemoryStateFile({ ...initialNodeState, ceiling: 7n });
    const { backlog, state } = open(file);
    await Promise.all([
      backlog.dirty.mark('b', TokenSet.of([1])),
      backlog.dirty.mark('c', TokenSet.of([9])),
    ]);
    await backlog.dirty.mark('b', TokenSet.of([2, 3]));
    backlog.dirty.unmark('b', TokenSet.of([1, 3]));
    await state.stop();
    assert.deepEqual([dirtyIn(file, 'b'), dirtyIn(file, 'c')], [[2], [9]]);
    assert.equal(file.read().ceiling, 7n, 'the rest of the state is left alone');
  });

  it('cause no write when marked again', async () => {
    const file = new MemoryStateFile(initialNodeState);
    const { backlog } = open(file);
    await backlog.dirty.mark('b', TokenSet.of([1, 2]));
    const before = file.read();
    await backlog.dirty.mark('b', TokenSet.of([2]));
    assert.equal(file.read(), before);
  });

  it('cover in-flight tokens on all replicas after an unclean stop', async () => {
    const writing = TokenSet.of([0, 64, 200]);
    const file = new MemoryStateFile({ ...initialNodeState, writing, isClean: false });
    await open(file).backlog.dirty.markUncleanStop();
    const marks = ring.nodes.map((node) => dirtyIn(file, node));
    assert.deepEqual(marks, [
      [0, 200],
      [0, 64, 200],
      [0, 64],
      [64, 200],
    ]);
    assert.ok(file.read().writing.isEmpty, 'the next run does not mark them again');
  });

  it('date from the restart if the node never coordinated a write', async () => {
    const { backlog } = open(
      new MemoryStateFile({ ...initialNodeState, writing: TokenSet.of([0]), isClean: false }),
    );
    await backlog.dirty.markUncleanStop();
    await backlog.dirty.mark('d', TokenSet.of([64]));
    assert.equal(backlog.backlogOf('b')?.sinceMs, backlog.dirty.sinceMs('d') ?? assert.fail());
  });

  it('are empty after a clean stop', async () => {
    const file = new MemoryStateFile({ ...initialNodeState, writing: TokenSet.of([7]) });
    await open(file).backlog.dirty.markUncleanStop();
    assert.equal(file.read().dirty.size, 0);
  });
});

function text(value: string) {
  return { kind: 'text', bytes: encodeText(value) } as const;
}

function tokensFrom(first: number, last: number): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

function rows(tables: Tables): readonly Entry[] {
  return collectRange(tables, 'hints', {
    start: new Uint8Array(),
    limit: 1_000,
    bytesMax: 2 ** 30,
  });
}

/** Converts a hint's bytes to text for comparison. */
function plain({ key, record }: Hint) {
  const { version, value } = record;
  return [formatHex(key), version, value && { ...value, bytes: formatHex(value.bytes) }];
}
