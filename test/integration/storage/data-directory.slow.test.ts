/**
 * Data directory tests that need real processes: the integrity check runs in a child process, and
 * other processes hold, abandon and race for the lock.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { nodeRing } from '../../../src/server/node/node-ring.ts';
import { DataDirectory } from '../../../src/server/storage/directory/data-directory.ts';
import { metaKeys } from '../../../src/server/storage/directory/directory-identity.ts';
import { DirectoryLock } from '../../../src/server/storage/directory/directory-lock.ts';
import type { DataDirectoryOptions } from '../../../src/server/storage/directory/open-directory.ts';
import { DiskStateFile } from '../../../src/server/storage/state/disk-state-file.ts';
import { DurableState } from '../../../src/server/storage/state/durable-state.ts';
import { nodeStateFormat } from '../../../src/server/storage/state/node-state.ts';
import { LmdbTables } from '../../../src/server/storage/tables/lmdb-tables.ts';
import { systemFileAccess as files } from '../../../src/server/storage/tables/system-file-access.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { plain, sampleState } from '../../unit/server/storage/state/states.ts';

const components = { clock: new SystemClock(), random: new SystemRandom() };
const racerPath = fileURLToPath(new URL('../../support/disk/lock-racer.js', import.meta.url));
const replica0 = { clusterName: 'quorate', node: 'replica0', rebuild: false };
const key = Buffer.from('k');

/** The files of a directory with their content, its lock not counted. */
function contentOf(directory: string): unknown {
  return readdirSync(directory)
    .filter((name) => name !== 'lock' && name !== 'data.mdb-lock')
    .map((name) => {
      const path = join(directory, name);
      return [name, statSync(path).isFile() && readFileSync(path).toString('latin1')];
    });
}

describe('a data directory', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);
  const sound = join(folder, 'sound');
  let dataId = '';
  let count = 0;

  const open = (directory: string, options: Partial<DataDirectoryOptions> = {}) =>
    DataDirectory.open(components, directory, { ...replica0, ...options });

  before(async () => {
    const opened = await open(sound);
    dataId = opened.identity.dataId;
    const changes = Array.from({ length: 2_000 }, (_, index) => ({
      table: 'data' as const,
      key: Buffer.from(`key ${index}`),
      value: Buffer.alloc(100, index),
    }));
    await opened.tables.write([...changes, { table: 'data', key, value: Buffer.from('v') }]);
    await opened.stateFile.write(sampleState(3));
    await opened.close();
  });

  /** Copies the healthy directory and applies a change. */
  function copy(change: (directory: string) => void = () => undefined): string {
    const directory = join(folder, `copy-${count++}`);
    cpSync(sound, directory, { recursive: true });
    change(directory);
    return directory;
  }

  /** Asserts that opening fails with the expected message and modifies nothing. */
  async function refuses(
    directory: string,
    sentence: RegExp,
    options: Partial<DataDirectoryOptions> = {},
  ): Promise<void> {
    const content = existsSync(directory) ? contentOf(directory) : undefined;
    const error = await open(directory, options).then(
      () => assert.fail('it was opened'),
      (thrown: unknown) => thrown,
    );
    assert.ok(error instanceof QuorateError && error.code === 'CONFIGURATION', String(error));
    assert.match(error.message, sentence);
    assert.ok(error.message.startsWith(directory), error.message);
    assert.match(error.message, /--(data-dir|rebuild)|quorate migrate/, 'the next step');
    assert.ok(!error.message.includes('\n'));
    if (content !== undefined) assert.deepEqual(contentOf(directory), content);
  }

  it('keeps data, state and identity', async () => {
    const opened = await open(sound);
    assert.equal(opened.identity.dataId, dataId);
    assert.match(dataId, /^[0-9a-f]{32}$/);
    assert.equal(opened.isRebuilding, false);
    assert.equal(Buffer.from(opened.tables.get('data', key) ?? []).toString(), 'v');
    assert.deepEqual(plain(opened.stateFile.read()), plain(sampleState(3)));
    await opened.close();
  });

  it('is created if missing, with a unique id', async () => {
    const opened = await open(join(folder, 'a', 'b', 'c'));
    assert.notEqual(opened.identity.dataId, dataId);
    await opened.close();
  });

  const bad: readonly (readonly [string, RegExp, (directory: string) => void])[] = [
    ['empty data', /data\.mdb is missing or empty/, (at) => truncateSync(join(at, 'data.mdb'))],
    ['no data', /data\.mdb is missing or empty/, (at) => rmSync(join(at, 'data.mdb'))],
    ['no state file', /file state is missing/, (at) => rmSync(join(at, 'state'))],
    ['an empty state file', /file state is corrupt/, (at) => truncateSync(join(at, 'state'))],
    ['no journal', /file journal is missing/, (at) => rmSync(join(at, 'journal'))],
    [
      'a journal of zeros',
      /file journal is corrupt/,
      (at) => writeFileSync(join(at, 'journal'), Buffer.alloc(4 * 1024 * 1024)),
    ],
    ['half a journal', /file journal is corrupt/, (at) => truncateSync(join(at, 'journal'), 5_000)],
    [
      'half of the data',
      /data\.mdb is truncated/,
      (at) => truncateSync(join(at, 'data.mdb'), statSync(join(at, 'data.mdb')).size / 2),
    ],
    [
      'data of zeros',
      /its header is all zeros/,
      (at) => writeFileSync(join(at, 'data.mdb'), Buffer.alloc(500_000)),
    ],
    [
      'data of which the second half is zeros',
      /is corrupt at page \d+: it is all zeros/,
      (at) => {
        const bytes = readFileSync(join(at, 'data.mdb'));
        writeFileSync(join(at, 'data.mdb'), bytes.fill(0, bytes.length / 2));
      },
    ],
    [
      'text for data',
      /data\.mdb is not a Quorate database/,
      (at) => writeFileSync(join(at, 'data.mdb'), 'text '.repeat(9_000)),
    ],
    [
      'a folder for data',
      /data\.mdb cannot be read: .*EISDIR/,
      (at) => {
        rmSync(join(at, 'data.mdb'));
        mkdirSync(join(at, 'data.mdb'));
      },
    ],
  ];
  for (const [what, sentence, change] of bad) {
    it(`is refused with ${what}`, () => refuses(copy(change), sentence));
  }

  it('is refused for another node or cluster, even with --rebuild', async () => {
    const sentence = /holds the data of node replica0 of cluster quorate, not of node replica1 of/;
    await refuses(copy(), sentence, { node: 'replica1' });
    await refuses(copy(), sentence, { node: 'replica1', rebuild: true });
    await refuses(copy(), /not of node replica0 of cluster other/, { clusterName: 'other' });
  });

  async function relabel(directory: string, format: number | undefined): Promise<void> {
    const opened = await open(directory);
    const identity = JSON.parse(
      Buffer.from(opened.tables.get('meta', metaKeys.identity) ?? []).toString(),
    );
    const value = Buffer.from(JSON.stringify({ ...identity, format }));
    await opened.tables.write([{ table: 'meta', key: metaKeys.identity, value }]);
    await opened.close();
  }

  it('is refused in a format that was never released, with the release that converts it', async () => {
    for (const format of [2, 3, 4]) {
      const directory = copy();
      await relabel(directory, format);
      await refuses(directory, /development build .*start it once with Quorate 1\.0\.2/);
    }
  });

  it('is refused in format 1, even with --rebuild, and the error suggests migrate', async () => {
    // The refusal probes sibling directories, so keep this one apart from the other tests' copies.
    const directory = join(folder, 'format-1', 'replica0');
    cpSync(sound, directory, { recursive: true });
    await relabel(directory, undefined);
    const sentence = /an earlier release.*Run: quorate migrate \S+/;
    for (const rebuild of [false, true]) await refuses(directory, sentence, { rebuild });
    await refuses(directory, sentence, { restore: true });
  });

  it('is refused if a metadata row fails its checksum, and can be rebuilt', async () => {
    const directory = copy();
    const database = new LmdbTables(components, join(directory, 'data.mdb'));
    const stored = Buffer.from(database.get('meta', metaKeys.identity) ?? []).toString();
    const value = Buffer.from(stored.replace('"format":5', '"format":4'));
    database.writeNow([{ table: 'meta', key: metaKeys.identity, value }]);
    await database.close();
    await refuses(directory, /corrupt metadata row, "identity".*--rebuild/);
    const rebuilt = await open(directory, { rebuild: true });
    assert.equal(rebuilt.isRebuilding, true);
    await rebuilt.close();
  });

  it('is not reported as corrupt if the integrity check is killed', async () => {
    const directory = copy();
    const { NODE_OPTIONS = '' } = process.env;
    process.env['NODE_OPTIONS'] = '--import=data:text/javascript,process.kill(process.pid,9)';
    try {
      await refuses(directory, /killed by SIGKILL.*try again/, { rebuild: true });
    } finally {
      process.env['NODE_OPTIONS'] = NODE_OPTIONS;
    }
  });

  it('names the command that changes the replication factor', async () => {
    const ring = (factor: number) =>
      `epoch=1 partitioner=hash replication-factor=${factor} owners=0-127:a,128-255:b`;
    const opened = await open(copy());
    await opened.bindToRing(ring(1));
    await assert.rejects(
      opened.bindToRing(ring(2)),
      /start with --replication-factor 1; .*ring replicas 2/,
    );
  });

  it('is refused if its data belongs to a different ring', async () => {
    const directory = copy();
    const first = await open(directory);
    await first.bindToRing('epoch=1 owners=0-255:a');
    await first.close();
    const again = await open(directory);
    await again.bindToRing('epoch=1 owners=0-255:a');
    await again.close();
    const other = await open(directory);
    await assert.rejects(other.bindToRing('epoch=1 owners=0-255:b'), {
      code: 'CONFIGURATION',
      message: /placed by the ring .*0-255:a, not by .*0-255:b: .*--data-dir/,
    });
    // The failed open released the lock, so opening with the correct ring succeeds.
    await (await open(directory)).close();
    const empty = await open(join(folder, 'of no ring yet'));
    for (const owner of ['a', 'b']) await empty.bindToRing(`epoch=1 owners=0-255:${owner}`);
    await empty.close();
  });

  it('is refused with a state file from another directory', async () => {
    const other = join(folder, 'other');
    await (await open(other)).close();
    const directory = copy((at) => cpSync(join(other, 'state'), join(at, 'state')));
    await refuses(directory, /file state is of-other-data/);
  });

  it('is refused if it has a state file but an empty database', async () => {
    const directory = copy((at) => rmSync(join(at, 'data.mdb')));
    await new LmdbTables(components, join(directory, 'data.mdb')).close();
    await refuses(directory, /data\.mdb has no node identity/);
  });

  it('is refused if it contains unrelated files', async () => {
    const directory = join(folder, 'photos');
    mkdirSync(directory);
    writeFileSync(join(directory, 'holiday.jpg'), 'x');
    await refuses(directory, /is not a Quorate data directory, because it contains "holiday\.jpg"/);
    await refuses(directory, /holiday\.jpg/, { rebuild: true });
    assert.deepEqual(readdirSync(directory), ['holiday.jpg']);
  });

  it("is refused if one of its unrelated files has the name of a node's file", async () => {
    for (const name of ['state', 'ring', 'journal']) {
      const directory = join(folder, `app-${name}`);
      mkdirSync(directory);
      for (const file of ['app.conf', name]) writeFileSync(join(directory, file), 'x');
      await refuses(directory, /contains "app\.conf"/);
      await refuses(directory, /contains "app\.conf"/, { rebuild: true });
    }
  });

  it('can be rebuilt beside an unrelated file if only its state file remains', async () => {
    const directory = copy((at) => {
      for (const name of ['data.mdb', 'data.mdb-lock', 'ring', 'journal'])
        rmSync(join(at, name), { force: true });
      writeFileSync(join(at, 'notes.txt'), 'x');
    });
    await (await open(directory, { rebuild: true })).close();
  });

  it('can be created at the root of a dedicated file system', async () => {
    const directory = join(folder, 'mounted');
    mkdirSync(join(directory, 'lost+found'), { recursive: true });
    await (await open(directory)).close();
  });

  it('is refused if it cannot be created', async () => {
    writeFileSync(join(folder, 'file'), '');
    await refuses(join(folder, 'file', 'data'), /cannot be used as a data directory \(ENOTDIR/);
  });

  it('tolerates trailing bytes after the last page', async () => {
    const directory = copy((at) => appendFileSync(join(at, 'data.mdb'), 'half a page'));
    await (await open(directory)).close();
  });

  describe('with --rebuild', () => {
    it('starts empty, moves the old data aside, and resumes until complete', async () => {
      const directory = copy();
      const first = await open(directory, { rebuild: true });
      const { dataId: newId } = first.identity;
      assert.notEqual(newId, dataId);
      assert.ok(first.isRebuilding);
      assert.equal(first.tables.get('data', key), undefined);
      const { provenance, ...state } = first.stateFile.read();
      const before = sampleState(3);
      assert.deepEqual(plain({ ...state, provenance: before.provenance }), plain(before));
      const replaced = [...before.provenance.replaced, dataId];
      assert.deepEqual(provenance, { clusterId: '', replaced, marks: [] });
      await first.tables.write([
        { table: 'data', key, value: Buffer.from('copied') },
        { table: 'meta', key: metaKeys.rebuildProgress, value: Buffer.from('token 7') },
      ]);
      await first.close();
      const [discarded = ''] = readdirSync(directory).filter((name) => /^discarded-/.test(name));
      assert.match(discarded, /^discarded-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z$/);
      assert.deepEqual(
        readFileSync(join(directory, discarded, 'data.mdb')),
        readFileSync(join(sound, 'data.mdb')),
      );

      // Whether the flag is still there or not.
      for (const rebuild of [false, true]) {
        const next = await open(directory, { rebuild });
        assert.deepEqual([next.identity.dataId, next.isRebuilding], [newId, true]);
        assert.equal(Buffer.from(next.tables.get('data', key) ?? []).toString(), 'copied');
        if (rebuild) await next.finishRebuild();
        await next.close();
      }
      const done = await open(directory);
      assert.equal(done.isRebuilding, false);
      assert.equal(done.tables.get('meta', metaKeys.rebuildProgress), undefined);
      await done.close();
    });

    it('preserves node state if the first attempt fails, as on a full disk', async () => {
      const directory = copy();
      const { origin } = nodeRing({ replicas: [{ name: 'replica0', host: 'h', port: 1 }] });
      const before = await open(directory);
      await before.bindToRing(origin);
      await before.close();
      const fail = () => assert.fail('no room');
      const failing = { ...components, random: { uint64: fail, fraction: fail } };
      const options = { ...replica0, rebuild: true };
      await assert.rejects(DataDirectory.open(failing, directory, options), /no room/);
      assert.ok(!existsSync(join(directory, 'state')));

      const opened = await open(directory);
      assert.ok(opened.isRebuilding);
      const { provenance, ...state } = opened.stateFile.read();
      const expected = sampleState(3);
      assert.deepEqual(plain({ ...state, provenance }), plain({ ...expected, provenance }));
      assert.deepEqual(provenance.replaced, [...expected.provenance.replaced, dataId]);
      assert.equal(opened.firstRing?.origin, origin);
      await opened.close();
    });

    it('moves the old data aside only once across repeated failures', async () => {
      const directory = copy();
      const fail = () => assert.fail('no room');
      const failing = { ...components, random: { uint64: fail, fraction: fail } };
      const options = { ...replica0, rebuild: true };
      for (let time = 0; time < 3; time++) {
        await assert.rejects(DataDirectory.open(failing, directory, options), /no room/);
        // A later attempt may fail after creating some files.
        writeFileSync(join(directory, 'journal'), 'begun');
      }
      const discarded = readdirSync(directory).filter((name) => name.startsWith('discarded-'));
      assert.equal(discarded.length, 1);
      const kept = join(directory, discarded[0] ?? '', 'journal');
      assert.notEqual(readFileSync(kept, 'utf8'), 'begun');
    });

    for (const [what, , change] of bad) {
      if (what === 'a folder for data') continue;
      it(`accepts ${what}`, async () => {
        const opened = await open(copy(change), { rebuild: true });
        assert.ok(opened.isRebuilding);
        await opened.close();
      });
    }

    it('accepts an empty directory', async () => {
      const opened = await open(join(folder, 'new'), { rebuild: true });
      assert.ok(opened.isRebuilding);
      await opened.close();
      assert.deepEqual(
        readdirSync(join(folder, 'new')).filter((name) => /discarded/.test(name)),
        [],
      );
    });
  });

  it('restarts an interrupted initialization in its original mode', async () => {
    for (const isRebuilding of [false, true]) {
      for (const left of [['data.mdb', 'state'], ['state'], ['data.mdb'], []]) {
        const directory = copy((at) => {
          for (const name of ['data.mdb', 'state']) {
            if (!left.includes(name)) rmSync(join(at, name));
          }
          const beginning = { cluster: 'quorate', node: 'replica0', isRebuilding };
          writeFileSync(join(at, 'creating'), JSON.stringify(beginning));
        });
        await refuses(directory, /holds the data of node replica0/, { node: 'replica1' });
        const opened = await open(directory);
        assert.equal(opened.isRebuilding, isRebuilding);
        assert.notEqual(opened.identity.dataId, dataId);
        await opened.close();
        assert.ok(!existsSync(join(directory, 'creating')));
        await (await open(directory)).close();
      }
    }
  });
});

describe('the lock of a data directory among processes', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);
  const children: ChildProcess[] = [];
  after(() => {
    for (const child of children) child.kill('SIGKILL');
  });

  function start(...words: readonly string[]): ChildProcess {
    const child = fork(racerPath, words, { silent: true });
    children.push(child);
    return child;
  }

  it('refuses a second process, and is free at once after kill -9', async () => {
    const directory = join(folder, 'killed');
    mkdirSync(directory);
    for (let round = 0; round < 3; round++) {
      const holder = start('hold', directory);
      assert.deepEqual(await once(holder, 'message'), ['held', undefined]);
      await assert.rejects(DataDirectory.open(components, directory, replica0), {
        message: new RegExp(
          `is in use by process ${holder.pid} .node racer on .*: stop that process first`,
        ),
      });
      // Deliberately do not wait for the exit event.
      holder.kill('SIGKILL');
      const lock = await DirectoryLock.take(directory, components, 'test');
      assert.ok(lock instanceof DirectoryLock);
      lock.release();
    }
  });

  it('stays exclusive when three processes race for a stale lock', async () => {
    const directory = join(folder, 'raced');
    mkdirSync(directory);
    const racers = [1, 2, 3].map(() => start('race', directory, '400'));
    const outputs = racers.map(async (racer) => {
      const chunks: Buffer[] = [];
      racer.stdout?.on('data', (chunk: Buffer) => chunks.push(chunk));
      const [code] = (await once(racer, 'close')) as [number];
      return [code, Buffer.concat(chunks).toString()];
    });
    assert.deepEqual(await Promise.all(outputs), Array(3).fill([0, '0\n']));
    const numbers = readdirSync(join(directory, 'lock')).map(Number).filter(Number.isInteger);
    assert.ok(Math.max(...numbers) >= 1_200, 'every round took over from the one before');
  });
});

describe('on a file system of 1 MiB', () => {
  const { path: folder, remove } = temporaryFolder();
  let isMounted = false;
  before(() => {
    try {
      runCommand('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'quorate-test', folder]);
      isMounted = true;
    } catch {
      // The tests below report the skip.
    }
  });
  after(() => {
    if (isMounted) runCommand('umount', [folder]);
    remove();
  });

  it('an existing state file accepts writes when the disk is full', async (context) => {
    if (!isMounted) return context.skip('needs the privilege to mount a tmpfs');
    const path = join(folder, 'state');
    const dataId = 'ab'.repeat(16);
    DiskStateFile.create(files, nodeStateFormat, path, dataId, sampleState(0));
    fill(join(folder, 'ballast'));
    assert.throws(() => writeFileSync(join(folder, 'more'), 'x'.repeat(5_000)), { code: 'ENOSPC' });
    const file = await DiskStateFile.open(files, nodeStateFormat, path, dataId);
    assert.ok(file instanceof DiskStateFile);
    const state = new DurableState(file, assert.fail);
    for (let number = 1; number <= 50; number++) await state.update(() => sampleState(number));
    await file.close();
    const again = await DiskStateFile.open(files, nodeStateFormat, path, dataId);
    assert.ok(again instanceof DiskStateFile);
    assert.deepEqual(plain(again.read()), plain(sampleState(50)));
    await again.close();
  });

  it('a directory that cannot be written is refused', async (context) => {
    if (!isMounted) return context.skip('needs the privilege to mount a tmpfs');
    runCommand('mount', ['-o', 'remount,ro', folder]);
    await assert.rejects(DataDirectory.open(components, folder, replica0), {
      code: 'CONFIGURATION',
      message: /cannot be used as a data directory \(EROFS.*make it writable/,
    });
  });
});

function runCommand(command: string, words: readonly string[]): void {
  execFileSync(command, words, { stdio: 'pipe' });
}

function fill(path: string): void {
  const descriptor = openSync(path, 'w');
  try {
    for (;;) writeSync(descriptor, Buffer.alloc(4_096, 1));
  } catch (error: unknown) {
    assert.equal((error as NodeJS.ErrnoException).code, 'ENOSPC');
  } finally {
    closeSync(descriptor);
  }
}
