import assert from 'node:assert/strict';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { describe, it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import {
  type MigrationComponents,
  type MigrationOptions,
  migrate,
} from '../../../src/server/migration/migrate.ts';
import { DataDirectory } from '../../../src/server/storage/directory/data-directory.ts';
import { currentProcess } from '../../../src/server/storage/directory/process-identity.ts';
import { encodeHint, hintRowKey } from '../../../src/server/storage/records/hint-row.ts';
import { LmdbTables } from '../../../src/server/storage/tables/lmdb-tables.ts';
import { systemFileAccess } from '../../../src/server/storage/tables/system-file-access.ts';
import type { TableChange } from '../../../src/server/storage/tables/tables.ts';
import { runCli } from '../../support/processes.ts';
import { fixtureNodes, fixtureTimeMs, GoldenFixture, readAll } from './golden-fixture.ts';
import { migratedReadings } from './migrated-readings.ts';

const random = new SystemRandom();

function run(
  fixture: GoldenFixture,
  options: Partial<MigrationOptions> = {},
  onProgress: MigrationComponents['onProgress'] = () => undefined,
) {
  const defaults = { byteKeys: 'both', numberPrefixes: [], without: [], isDryRun: false } as const;
  return migrate(
    { clock: fixture.clock, random, onProgress },
    { ...defaults, paths: [fixture.path('data')], ...options },
  );
}

function openNode(fixture: GoldenFixture, node: string, rebuild = false) {
  const options = { clusterName: 'quorate', node, rebuild };
  return DataDirectory.open({ clock: fixture.clock, random }, fixture.path('data', node), options);
}

async function edit(fixture: GoldenFixture, ...changes: readonly TableChange[]): Promise<void> {
  const tables = new LmdbTables(fixture, fixture.path('data', 'replica0', 'data.mdb'));
  tables.writeNow(changes);
  await tables.close();
}

function hint(key: string, writtenMs: number): TableChange {
  const row = hintRowKey('replica1', writtenMs);
  const version = { clock: clockAtMs(writtenMs), node: 'replica0' };
  const record = { version, value: { kind: 'text', bytes: encodeText('hinted') } } as const;
  return { table: 'hints', key: row, value: encodeHint(row, encodeText(key), writtenMs, record) };
}

describe('migration from data format 1', () => {
  it('copies nothing if the copies of all nodes do not fit on their shared disk', async (t) => {
    const fixture = new GoldenFixture(t, 'format-1');
    const space = { sizeBytes: 2 ** 30, freeBytes: 100, blockBytes: 4_096 };
    const { mock } = t.mock.method(systemFileAccess, 'space', () => space);
    const steps = new Set<string>();
    await assert.rejects(
      run(fixture, {}, (step) => steps.add(step)),
      /needs at least \d+ MiB including the disk reserve.*The original files are kept/,
    );
    assert.deepEqual([...steps], ['keys read']);
    mock.restore();
    assert.ok(await run(fixture));
  });

  it('survives an interruption at each step and keeps the originals', async (t) => {
    const fixture = new GoldenFixture(t, 'format-1');
    const files = (folder: string) =>
      fixtureNodes.flatMap((node) =>
        ['data.mdb', 'state'].map((name) => readFileSync(fixture.path('data', node, folder, name))),
      );
    const originals = files('');
    const interruptAt = (at: string) =>
      assert.rejects(
        run(fixture, {}, (step) => assert.notEqual(step, at)),
        /run the same command again/,
      );
    await interruptAt('keys verified');
    const command = `quorate migrate ${fixtureNodes.map((node) => fixture.path('data', node)).join(' ')}`;
    await assert.rejects(openNode(fixture, 'replica2', true), ({ message }) =>
      message.endsWith(command),
    );
    await interruptAt('directories installed');
    // A crash between two renames leaves a directory without a database.
    mkdirSync(fixture.path('data/replica1/format-1'));
    renameSync(
      fixture.path('data/replica1/data.mdb'),
      fixture.path('data/replica1/format-1/data.mdb'),
    );
    for (const node of fixtureNodes)
      await assert.rejects(openNode(fixture, node, true), /interrupted migration/);
    await interruptAt('directories finished');
    assert.equal(await run(fixture), undefined);
    assert.deepEqual(files('format-1'), originals);
    const report = readFileSync(
      fixture.path('data/replica3/format-1/migration-report.json'),
      'utf8',
    );
    assert.deepEqual(JSON.parse(report).collisions, [{ from: '200', to: ['text:200'] }]);
    const expected = migratedReadings(fixture.manifest.atKill);
    assert.deepEqual(await readAll(await fixture.start('data'), Object.keys(expected)), expected);
  });

  it('applies hints, GC thresholds and key options while one disk is lost', async (t) => {
    const fixture = new GoldenFixture(t, 'format-1-hash');
    await edit(
      fixture,
      hint('deleted', fixtureTimeMs),
      hint('only-hinted', fixtureTimeMs + 240_000),
    );
    rmSync(fixture.path('data/replica2'), { recursive: true });
    await assert.rejects(run(fixture), /no directory was given for replica2/);
    await run(fixture, {
      without: ['replica2'],
      byteKeys: 'numbers',
      numberPrefixes: [encodeText('user:')],
    });
    const client = await fixture.start('data', (node) => ({ rebuild: node === 'replica2' }));
    const found = await readAll(client, [
      'deleted',
      'only-hinted',
      'user:42',
      'user:49',
      'user:1',
      'a',
    ]);
    assert.deepEqual(
      Object.values(found).map(({ value }) => value),
      [undefined, 'text:hinted', 'text:string user:*', 'text:string user:1', undefined, undefined],
    );
  });

  it('reports a dry run with repeated prefixes and changes nothing', async (t) => {
    const fixture = new GoldenFixture(t, 'format-1');
    const flags = ['--dry-run', '--number-prefix=user:', '--number-prefix=order:', '--output=json'];
    const { stdout, stderr } = await runCli(['migrate', fixture.path('data'), ...flags]);
    assert.ok(stdout.includes('{"from":"user:*","to":["user:42","user:*"]}'), stdout + stderr);
    assert.match(stderr, /collision: 200 .* text:200/);
    assert.equal(existsSync(fixture.path('data/replica0/journal')), false);
  });

  it('rejects incomplete, foreign, corrupt and running sources', async (t) => {
    const fixture = new GoldenFixture(t, 'format-1');
    const rejects = (
      folders: readonly string[],
      message: RegExp,
      without: readonly string[] = [],
    ) =>
      assert.rejects(
        run(fixture, { paths: folders.map((each) => fixture.path(each)), without }),
        message,
      );
    cpSync(fixture.path('data/replica0'), fixture.path('copy'), { recursive: true });
    await rejects(['missing'], /is not a directory/);
    await rejects(['data/replica0', 'copy'], /both hold the data of replica0/);
    await rejects(['data/replica0', 'snapshots/replica1'], /mix a snapshot with live data/);
    await rejects(['data/replica0'], /a majority of the replicas/, fixtureNodes.slice(1));
    await edit(fixture, { table: 'data', key: encodeText('json'), value: new Uint8Array(40) });
    await rejects(['data'], /the record of key json is corrupt.*--without replica0/);
    await edit(fixture, {
      table: 'meta',
      key: encodeText('peer/replica1'),
      value: encodeText('0'.repeat(32)),
    });
    await rejects(['data/replica0', 'data/replica1'], /do not belong together/);
    await edit(fixture, { table: 'meta', key: encodeText('rebuilding'), value: encodeText('{}') });
    await rejects(['data/replica0'], /rebuild has not finished/);
    writeFileSync(fixture.path('data/replica0/lock/99'), JSON.stringify(currentProcess()));
    await rejects(['data'], /is in use by process/);
    assert.equal(existsSync(fixture.path('data/replica0/migrating')), false);
  });
});
