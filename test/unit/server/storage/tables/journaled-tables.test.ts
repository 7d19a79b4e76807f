import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import { compareVersions } from '../../../../../src/model/version.ts';
import { sleep } from '../../../../../src/runtime/clock.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { DurableStorage } from '../../../../../src/server/storage/records/durable-storage.ts';
import { DiskJournalFile } from '../../../../../src/server/storage/tables/disk-journal-file.ts';
import { Journal, type JournalFile } from '../../../../../src/server/storage/tables/journal.ts';
import {
  checkpointedFrame,
  JournaledTables,
} from '../../../../../src/server/storage/tables/journaled-tables.ts';
import { LmdbTables } from '../../../../../src/server/storage/tables/lmdb-tables.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { systemFileAccess as files } from '../../../../../src/server/storage/tables/system-file-access.ts';
import type { Tables } from '../../../../../src/server/storage/tables/tables.ts';
import { tablesConformance } from '../../../../support/conformance/tables.ts';
import { PowerCutJournalFile } from '../../../../support/disk/power-cut-journal-file.ts';
import { PowerCutTables } from '../../../../support/disk/power-cut-tables.ts';
import { fc } from '../../../../support/fast-check.ts';
import { temporaryFolder } from '../../../../support/processes.ts';
import { skipWithoutLinux } from '../../../../support/requirements.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const folder = temporaryFolder();
after(folder.remove);

let opened = 0;
const owner = new Uint8Array(16).fill(7);

function open(clock: SystemClock | SimulatedHost, file: JournalFile, base: Tables) {
  const journal = Journal.open(file, owner, checkpointedFrame(base));
  assert(journal !== undefined, 'the journal can be read');
  return new JournaledTables({ clock }, base, journal);
}

tablesConformance('JournaledTables', () => {
  const clock = new SystemClock();
  const path = join(folder.path, `${opened++}`);
  files.write(`${path}.journal`, Journal.blank(owner), 'w');
  return open(
    clock,
    new DiskJournalFile(files, `${path}.journal`),
    new LmdbTables({ clock }, path),
  );
});

/** One step: a write of some keys with a given value length, followed by a pause. */
const arbitraryWrite = fc.record({
  keys: fc.array(fc.integer({ min: 0, max: 30 }), { minLength: 1, maxLength: 4 }),
  length: fc.oneof(fc.constant(undefined), fc.nat(200), fc.integer({ min: 9_000, max: 70_000 })),
  pauseMs: fc.oneof(fc.constant(0), fc.nat(3), fc.nat(1_500)),
});
const arbitraryCut = fc.record({
  sectors: fc.constantFrom('none', 'all', 'even', 'odd', 'first'),
  isFlushingKept: fc.boolean(),
});
/** The writes of one process, and the power loss that ends it. */
const arbitraryLife = fc.tuple(fc.array(arbitraryWrite, { maxLength: 40 }), arbitraryCut);
type Life = typeof arbitraryLife extends fc.Arbitrary<infer Value> ? Value : never;
const keptSectors = {
  none: () => false,
  all: () => true,
  even: (sector: number) => sector % 2 === 0,
  odd: (sector: number) => sector % 2 === 1,
  first: (sector: number) => sector === 0,
};
/** The second torn write supplies the sector that the first one lost, with the same bytes. */
const tornTwice = [
  [[{ keys: [0, 0, 0, 0], length: 114, pauseMs: 0 }], { sectors: 'even', isFlushingKept: false }],
  [[{ keys: [0], length: 9_000, pauseMs: 0 }], { sectors: 'odd', isFlushingKept: false }],
  [[], { sectors: 'none', isFlushingKept: false }],
] satisfies Life[];

describe('JournaledTables', () => {
  for (const microtasks of [0, 1, 2, 3, 4]) {
    it(`keeps a write whose flush ends ${microtasks} microtasks after a checkpoint is requested`, async () => {
      const clock = new SystemClock();
      const bytes = Journal.blank(owner, 64 * 1024);
      const base = new MemoryTables({ clock });
      let checkpoint: Promise<void> | undefined;
      const file: JournalFile = {
        read: () => bytes,
        flush: async () => undefined,
        close: async () => undefined,
        write: (frame, position) =>
          new Promise((resolve) =>
            setImmediate(async () => {
              bytes.set(frame, position);
              if (microtasks === 0) resolve();
              if (tables.count('data') > 0) checkpoint = tables.checkpointAll();
              for (let turn = 1; turn < microtasks; turn++) await Promise.resolve();
              resolve();
            }),
          ),
      };
      const tables = open(clock, file, base);
      for (const key of [encodeText('a'), encodeText('b')]) {
        await tables.write([{ table: 'data', key, value: key }]);
      }
      await checkpoint;
      assert.equal(open(clock, file, base).count('data'), 2);
    });
  }

  const darwin = { ...files, isWriteThroughDurable: false };

  it('writes the journal in the way that it does on macOS', async () => {
    const path = join(folder.path, 'darwin.journal');
    files.write(path, new Uint8Array(2), 'w');
    const file = new DiskJournalFile(darwin, path);
    await file.write(Uint8Array.of(7), 1);
    assert.deepEqual([...file.read()], [0, 7]);
    await file.close();
  });

  it('calls fdatasync on macOS, and fails the write if the flush fails', {
    skip: skipWithoutLinux,
  }, async () => {
    // On Linux, the null device accepts writes but cannot be flushed.
    const device = new DiskJournalFile(darwin, '/dev/null');
    await assert.rejects(device.write(Uint8Array.of(7), 0), { syscall: 'fdatasync' });
    await device.close();
  });

  it('recovers each acknowledged write, or a newer one, after every power loss', async () => {
    const lives = fc.array(arbitraryLife, { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(lives, async (runs) => {
        const time = new SimulatedTime();
        const clock = new SimulatedHost(time);
        const file = new PowerCutJournalFile(clock, Journal.blank(owner, 512 * 1024));
        const disk = new PowerCutTables(clock, () => 7);
        /** Allowed values per key: the last acknowledged write and any later ones. */
        const possible = new Map<number, number[]>();
        const contents = new Map([[0, 'none']]);
        let number = 0;
        for (const [writes, { sectors, isFlushingKept }] of runs) {
          const tables = open(clock, file, disk.tables);
          for (const [key, numbers] of possible) {
            const value = tables.get('data', encodeText(`${key}`));
            const found = numbers.find((each) => contents.get(each) === textOf(value));
            assert(found !== undefined, `key ${key} shows ${textOf(value)?.slice(0, 9)}`);
            // Once a value has been recovered, the alternatives must never reappear.
            possible.set(key, [found]);
          }
          for (const { keys, length, pauseMs } of writes) {
            const own = ++number;
            const text = length === undefined ? 'none' : `${own} ${'x'.repeat(length)}`;
            contents.set(own, text);
            const value = length === undefined ? undefined : encodeText(text);
            for (const key of keys) possible.set(key, [...(possible.get(key) ?? [0]), own]);
            const changes = keys.map((key) => ({
              table: 'data' as const,
              key: encodeText(`${key}`),
              value,
            }));
            void tables.write(changes).then(() => {
              for (const key of keys) {
                const left = (possible.get(key) ?? []).filter((each) => each >= own);
                possible.set(key, left);
              }
            });
            await time.advance(pauseMs);
          }
          file.cut(keptSectors[sectors]);
          disk.cut(isFlushingKept);
        }
      }),
      { numRuns: 200, examples: [[tornTwice]] },
    );
  });

  it('waits for space instead of overwriting frames during a slow checkpoint', async () => {
    const time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    const file = new PowerCutJournalFile(clock, Journal.blank(owner, 64 * 1024));
    const disk = new PowerCutTables(clock, () => 10_000);
    const tables = open(clock, file, disk.tables);
    let acknowledged = 0;
    for (let index = 0; index < 40; index++) {
      const key = encodeText(`${index}`);
      void tables.write([{ table: 'data', key, value: key }]).then(() => acknowledged++);
      await time.advance(5);
    }
    disk.cut();
    assert.equal(acknowledged, 15);
    assert.equal(open(clock, file, disk.tables).count('data'), acknowledged);
  });

  for (const [cause, commits, changesPerCommit] of [
    ['half of the journal is used', 70, 1],
    ['8,192 changes are waiting', 3, 3_000],
  ] as const) {
    it(`checkpoints before the interval ends once ${cause}`, async () => {
      const time = new SimulatedTime();
      const clock = new SimulatedHost(time);
      const base = new MemoryTables({ clock });
      const tables = open(
        clock,
        new PowerCutJournalFile(clock, Journal.blank(owner, 512 * 1024)),
        base,
      );
      const startMs = clock.monotonicMs();
      for (let commit = 0; commit < commits; commit++) {
        if (commit === 2) assert.equal(base.count('data'), 0);
        const changes = Array.from({ length: changesPerCommit }, (_, index) => {
          return {
            table: 'data',
            key: encodeText(`${commit}.${index}`),
            value: Uint8Array.of(1),
          } as const;
        });
        await time.settle(tables.write(changes));
      }
      await time.advance(10);
      assert.ok(clock.monotonicMs() - startMs < 1_000);
      assert.ok(base.count('data') > 0);
    });
  }

  it('estimates the count from a sample of the memtable', async () => {
    const time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    const file = new PowerCutJournalFile(clock, Journal.blank(owner));
    const base = new MemoryTables({ clock });
    const tables = open(clock, file, base);
    const changes = Array.from({ length: 1_000 }, (_, index) => {
      return { table: 'data', key: encodeText(`${index}`), value: encodeText('value') } as const;
    });
    await time.settle(tables.write(changes));
    let looks = 0;
    const view = base.view.bind(base);
    base.view = (...place) => {
      looks++;
      return view(...place);
    };
    assert.equal(tables.count('data'), 1_000);
    assert.ok(looks < 100, `${looks} looks`);
    await time.advance(2_000);
    assert.equal(base.count('data'), 1_000);
    assert.equal(tables.count('data'), 1_000);
  });
});

describe('a commit that bypasses the journal', () => {
  const key = encodeText('a');
  const large = {
    table: 'data',
    key: encodeText('large'),
    value: new Uint8Array(200_000),
  } as const;

  /** As in LMDB, a transaction of the base tables is readable 10 ms before its promise resolves. */
  function start() {
    const time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    const disk = new PowerCutTables(clock, () => 10);
    const write = disk.tables.write.bind(disk.tables);
    disk.tables.write = (changes) => write(changes).then(() => sleep(clock, 10));
    const tables = open(clock, new PowerCutJournalFile(clock, Journal.blank(owner)), disk.tables);
    return { time, disk, tables };
  }

  for (const successor of ['its own record', 'a newer put']) {
    it(`never hides both a proposal and ${successor}`, async () => {
      const { time, tables } = start();
      const storage = new DurableStorage(tables);
      const value = { kind: 'bytes', bytes: new Uint8Array(10) } as const;
      const older = { version: { clock: 10n, node: 'replica1' }, value };
      const origin = { madeAt: 11n, requestId: 'r', keyAbsentSince: undefined };
      const proposed = { version: { ...older.version, number: 1 }, value, origin };
      const ballot = { clock: 11n, node: 'replica1' };
      await time.settle(storage.propose([{ key, ballot, record: proposed }]));
      await time.settle(tables.checkpointAll());
      await time.settle(storage.applyBatch([{ key, record: older }]));
      const put = { version: { clock: 20n, node: 'replica2' }, value };
      const record = successor === 'a newer put' ? put : proposed;
      const padding = {
        key: large.key,
        record: { ...put, value: { ...value, bytes: large.value } },
      };
      void storage.applyBatch([{ key, record }, padding], true);
      for (let elapsedMs = 0; elapsedMs < 30; elapsedMs++) {
        const isStored = compareVersions(storage.versionOf(key), record.version) === 0;
        assert.equal(storage.proposalOf(key) === undefined, isStored, `after ${elapsedMs} ms`);
        assert.equal(storage.proposals.list(key, 1).found.length === 0, isStored);
        await time.advance(1);
      }
      assert.deepEqual(storage.versionOf(key), record.version);
    });
  }

  it('hides its changes to proposals from lookups and scans until it completes', async () => {
    const { time, tables } = start();
    await time.settle(tables.write([{ table: 'proposals', key, value: key }]));
    await time.settle(tables.checkpointAll());
    let isCommitted = false;
    const added = { ...large, table: 'proposals' } as const;
    void tables.write([{ table: 'proposals', key, value: undefined }, added]).then(() => {
      isCommitted = true;
    });
    for (let elapsedMs = 0; elapsedMs < 30; elapsedMs++) {
      const keys = tables.keys('proposals', { start: key, end: undefined }, 10).map(textOf);
      assert.deepEqual(keys, [isCommitted ? 'large' : 'a']);
      assert.equal(textOf(tables.get('proposals', key)), isCommitted ? 'none' : 'a');
      await time.advance(1);
    }
    assert.ok(isCommitted);
  });

  it('does not read the records and hints that it replaces', async (context) => {
    const { time, disk, tables } = start();
    const get = context.mock.method(disk.tables, 'get');
    await time.settle(tables.write([large, { table: 'hints', key, value: undefined }]));
    assert.equal(get.mock.callCount(), 0);
  });

  it('leaves nothing to checkpoint if it fails', async () => {
    const { time, disk, tables } = start();
    disk.isFull = true;
    await assert.rejects(time.settle(tables.write([large])), { code: 'NO_SPACE' });
    await time.settle(tables.checkpointAll());
  });
});

describe('a journal write that fails', () => {
  it('has an unknown outcome, even if the disk filled meanwhile', async () => {
    const time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    const disk = new PowerCutTables(clock, () => 10);
    const file: JournalFile = {
      read: () => Journal.blank(owner, 64 * 1024),
      flush: async () => undefined,
      close: async () => undefined,
      write: () => sleep(clock, 50).then(() => Promise.reject(new Error('EIO'))),
    };
    const tables = open(clock, file, disk.tables);
    const change = { table: 'data', key: encodeText('a'), value: undefined } as const;
    const written = tables.write([change]);
    disk.isFull = true;
    await assert.rejects(time.settle(disk.tables.write([change])), { code: 'NO_SPACE' });
    assert.equal(tables.state, 'read-only');
    await assert.rejects(time.settle(written), { code: 'FAILED' });
    assert.equal(tables.state, 'failed');
  });
});

function textOf(value: Uint8Array | undefined): string {
  return value === undefined ? 'none' : Buffer.from(value).toString();
}
