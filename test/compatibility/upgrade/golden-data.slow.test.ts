import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import type { LocalZookeeper } from '../../../src/cli/cluster/local-zookeeper.ts';
import { revocablesIn } from '../../../src/cli/framework/revocables.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { formatHexKey, parseKey } from '../../../src/config/key-spelling.ts';
import { Revocations } from '../../../src/config/revocations.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { ClockConfirmation } from '../../../src/server/node/clock-confirmation.ts';
import type { ClockMonitor } from '../../../src/server/protocol/clock-monitor.ts';
import { DataDirectory } from '../../../src/server/storage/directory/data-directory.ts';
import { ScrubProgress } from '../../../src/server/storage/state/scrub-progress.ts';
import { OptionalRow } from '../../../src/server/storage/state/text-row.ts';
import { runCli, until } from '../../support/processes.ts';
import { skipWithoutZookeeper, startZookeeper } from '../../support/zookeeper/zookeeper.ts';
import { createSession } from '../../support/zookeeper/zookeeper-cluster.ts';
import {
  GoldenFixture,
  type Manifest,
  type Readings,
  readAll,
  readSnapshotTimeMs,
  skipIfSuperseded,
} from './golden-fixture.ts';
import { migratedReadings } from './migrated-readings.ts';
import { revokedCertificates, validCertificates } from './revoked-certificates.ts';
import { catchUp } from './watch-position.ts';

const releases = [
  'format-1',
  'format-5',
  'format-5-zones',
  'format-5-change-log',
  'format-5-revocations',
  'format-5-moved-address',
  'format-5-clock-confirmation',
  'format-5-0.7.0',
  'format-5-1.0.0',
  'format-5-1.0.1',
  'format-5-1.0.2',
  'format-5-2.0.0',
];
const all = [...releases, 'format-1-hash', 'format-5-ring-change'];
const releasesFrom = (name: string) => releases.slice(releases.indexOf(name));
const isLegacy = (name: string) => name.startsWith('format-1');
const expectedOf = (name: string, readings: Readings) =>
  isLegacy(name) ? migratedReadings(readings) : readings;

describe('data written by earlier programs', () => {
  for (const name of all) {
    it(`${name}: directories open whole with hints pending`, {
      skip: skipIfSuperseded(name),
    }, async (t) => {
      const fixture = new GoldenFixture(t, name);
      const { manifest } = fixture;
      if (isLegacy(name)) await succeed('migrate', fixture.path('data'));
      const client = await fixture.start('data');
      const expected = expectedOf(name, manifest.atKill);
      // Before any read, so that read repair cannot stand in for the hints.
      await untilReplicated(fixture, expected);
      assert.deepEqual(await readAll(client, Object.keys(expected)), expected);
      const { partitioner, ringEpoch } = await client.describeCluster();
      assert.deepEqual([partitioner, ringEpoch], [manifest.partitioner, manifest.ringEpoch]);
      await assertRing(client, manifest, 'kept');
      if (manifest.snapshotTimeMs !== undefined)
        assert.equal(await readSnapshotTimeMs(client), manifest.snapshotTimeMs);
      const outcome = await client.putIf(
        'late',
        { kind: 'text', text: 'new' },
        expected['late']?.version,
      );
      assert.equal(outcome.applied, true);
      t.diagnostic(`${Object.keys(expected).length} keys compared`);
    });
  }

  for (const name of [...releases, 'format-5-ring-change']) {
    it(`${name}: snapshots restore`, { skip: skipIfSuperseded(name) }, async (t) => {
      const fixture = new GoldenFixture(t, name);
      if (isLegacy(name)) await succeed('migrate', fixture.path('snapshots'));
      const client = await fixture.start('snapshots', () => ({ restore: true }));
      await assertValues(client, expectedOf(name, fixture.manifest.atBackup));
      await assertRing(client, fixture.manifest, 'raised');
    });
  }

  for (const name of releasesFrom('format-5-change-log')) {
    it(`${name}: calls continue after the restart`, { skip: skipIfSuperseded(name) }, async (t) => {
      const fixture = new GoldenFixture(t, name);
      const client = await fixture.start('data');

      await t.test('a watch resumes from the saved change logs', async () => {
        const { changedKeys, hasRestarted } = await catchUp(client, fixture.manifest.watchPosition);
        assert.equal(hasRestarted, false);
        assert.ok(changedKeys.includes('late'), changedKeys.join());
      });

      await t.test('a lease of LockService can be renewed and released', async () => {
        assert.match(await callWithLease(fixture, 'Renew'), /"held":true/);
        assert.match(await callWithLease(fixture, 'Release'), /"released":true/);
      });
    });
  }

  it('format-5-clock-confirmation: the confirmation holds for an hour on the same boot only', async (t) => {
    const directory = await openDirectory(new GoldenFixture(t, 'format-5-clock-confirmation'));
    const row = new OptionalRow(directory.tables, 'clock-confirmation');
    const [savedBootId = '', uptimeMs, realtimeMs] = row.read() ?? [];
    const minuteMs = 60_000;
    const trustedMinutes = [savedBootId, 'another boot'].map((bootId) => {
      const tenMinutesLater = Object.assign(new SystemClock(), {
        monotonicMs: () => 0,
        realtimeMs: () => Number(realtimeMs) + 10 * minuteMs,
        uptime: () => ({ bootId, ms: Number(uptimeMs) + 10 * minuteMs }),
      });
      let minutes = 0;
      const trustAloneUntil = (monotonicMs: number) => {
        minutes = Math.round(monotonicMs / minuteMs);
      };
      new ClockConfirmation(tenMinutesLater, { trustAloneUntil } as ClockMonitor, row);
      return minutes;
    });
    await directory.close();
    assert.deepEqual(trustedMinutes, [50, 0]);
  });

  it('format-5-zones: the checksums of the export detect an edit and a missing line', async (t) => {
    const path = new GoldenFixture(t, 'format-5-zones').path('export.ndjson');
    const original = readFileSync(path, 'utf8');
    await succeed('import', path, '--verify');
    for (const changed of [original.replace('"once"', '"twice"'), original.replace(/.*\n/, '')]) {
      writeFileSync(path, changed);
      assert.equal((await runCli(['import', path, '--verify'])).code, 4);
    }
  });
});

for (const name of releasesFrom('format-5-revocations')) {
  const skip = skipIfSuperseded(name);
  describe(`${name}: what 0.4.0 added to the stored data`, { skip }, () => testAdditions(name));
}

function testAdditions(name: string): void {
  it('the export names the cluster as this build does, and an edit of the name is detected', async (t) => {
    const fixture = new GoldenFixture(t, name);
    const [released, current] = [fixture.path('export.ndjson'), fixture.path('current.ndjson')];
    await fixture.start('data');
    await succeed('export', current, '-s', fixture.address);
    const clustersIn = (path: string) =>
      new Set(readFileSync(path, 'utf8').match(/"cluster":"[^"]+"/g));
    assert.equal(clustersIn(released).size, 1);
    assert.deepEqual(clustersIn(current), clustersIn(released));
    await succeed('import', released, '--verify');
    writeFileSync(released, readFileSync(released, 'utf8').replace('"cluster":"', '$&0'));
    assert.equal((await runCli(['import', released, '--verify'])).code, 4);
  });

  it('lease timers and the scrub continue where they stopped', async (t) => {
    const fixture = new GoldenFixture(t, name);
    const directory = await openDirectory(fixture);
    const timers = new Map(directory.takeLeaseTimers()?.running);
    const { next } = new ScrubProgress(directory.tables).read();
    await directory.close();
    const leftMs = timers.get('lock:held') ?? assert.fail([...timers.keys()].join());
    // A timer runs for at most an hour, and the fixture took less than five minutes to write.
    assert.ok(3_300_000 < leftMs && leftMs < 3_600_000, `${leftMs} ms are left`);
    const keys = Object.keys(fixture.manifest.atKill).map((key) => formatHexKey(parseKey(key)));
    const lastScrubbed = formatHexKey(next.subarray(0, -1));
    assert.ok(keys.includes(lastScrubbed), lastScrubbed);
  });

  it('the users file revokes the same certificates', async (t) => {
    const fixture = new GoldenFixture(t, name);
    const path = fixture.path('security', 'users.txt');
    await succeed('user', 'list', '--users', path);
    const revocations = new Revocations(readFileSync(path, 'utf8'), path);
    const isRevoked = (file: string) =>
      revocations.includes(revocablesIn(fixture.path('security', file))[0] ?? assert.fail(file));
    const certificates = [...revokedCertificates, ...validCertificates];
    assert.deepEqual(certificates.filter(isRevoked), revokedCertificates);
  });
}

const skip = skipWithoutZookeeper();

describe('ZooKeeper roots of earlier releases', { skip }, () => {
  let server: LocalZookeeper;
  before(async () => {
    server = (await startZookeeper()) ?? assert.fail();
  });
  after(() => server.stop());

  async function startOnRoot(fixture: GoldenFixture, folder: string): Promise<NodeClient> {
    const root = `/${fixture.manifest.commit}-${folder}`;
    const session = createSession(server, { root });
    session.start();
    await until('the session is connected', () => session.state === 'connected');
    await session.ensure('/');
    for (const [path, data] of Object.entries(fixture.manifest.znodes)) {
      // Empty nodes may not take over a root that names a cluster.
      if (folder !== 'empty' || path === '/ring')
        await session.createPersistent(path, encodeText(data));
    }
    await session.stop();
    const zookeeper = { servers: [{ host: '127.0.0.1', port: server.port }], root };
    return fixture.start(folder, () => ({ zookeeper }));
  }

  for (const name of releases) {
    it(`${name}: accepts the upgraded nodes`, { skip: skipIfSuperseded(name) }, async (t) => {
      const fixture = new GoldenFixture(t, name);
      if (isLegacy(name)) await succeed('migrate', fixture.path('data'));
      const client = await startOnRoot(fixture, 'data');
      assert.equal((await client.describeCluster()).membershipState, 'connected');
      await assertValues(client, expectedOf(name, fixture.manifest.atKill));
      await assertRing(client, fixture.manifest, 'kept');
    });

    it(`${name}: gives its partitioner to empty nodes, which import the export`, {
      skip: skipIfSuperseded(name),
    }, async (t) => {
      const fixture = new GoldenFixture(t, name);
      const client = await startOnRoot(fixture, 'empty');
      assert.equal((await client.describeCluster()).partitioner, fixture.manifest.partitioner);
      await succeed('import', fixture.path('export.ndjson'), '-s', fixture.address);
      await assertValues(client, expectedOf(name, fixture.manifest.atBackup));
    });
  }
});

function openDirectory(fixture: GoldenFixture): Promise<DataDirectory> {
  return DataDirectory.open(
    { clock: fixture.clock, random: new SystemRandom() },
    fixture.path('data', 'replica0'),
    { clusterName: 'quorate', node: 'replica0', rebuild: false },
  );
}

async function succeed(...words: readonly string[]): Promise<void> {
  const { code, stderr } = await runCli(words);
  assert.equal(code, 0, stderr);
}

async function callWithLease(
  { address, manifest }: GoldenFixture,
  method: string,
): Promise<string> {
  const response = await fetch(`http://${address}/quorate.v1.LockService/${method}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ lease: manifest.serviceLease }),
  });
  return response.text();
}

/** Compares all but the versions: restoring a backup gives conditional writes new ones. */
async function assertValues(client: NodeClient, expected: Readings): Promise<void> {
  const values = (readings: Readings) =>
    Object.entries(readings).map(([key, { value, expireTimeMs }]) => [key, value, expireTimeMs]);
  assert.deepEqual(values(await readAll(client, Object.keys(expected))), values(expected));
}

/** Checks the zones, and the version baseline, which determines the version of a created key. */
async function assertRing(
  client: NodeClient,
  { zones, baselineVersion }: Manifest,
  baseline: 'kept' | 'raised',
): Promise<void> {
  const { nodes } = await client.describeCluster();
  for (const { name, zone } of nodes) assert.equal(zone, zones?.[name]);
  if (baselineVersion === undefined) return;
  await client.putIf('new', { kind: 'text', text: 'new' }, undefined);
  const { version = '' } = await client.get('new');
  if (baseline === 'kept') assert.equal(version, baselineVersion);
  else assert.ok(version > baselineVersion, `${version} follows ${baselineVersion}`);
}

/** Waits until three nodes hold the expected version of every live key. */
async function untilReplicated({ clients }: GoldenFixture, expected: Readings): Promise<void> {
  let missing = Object.entries(expected)
    .filter(([, { version }]) => version !== undefined)
    .map(([key, { version }]) => `${formatHexKey(parseKey(key))} ${version}`);
  const isReplicated = async () => {
    const held: string[] = [];
    for (const client of clients) {
      for await (const { key, version } of client.listEntries())
        held.push(`${formatHexKey(key)} ${version}`);
    }
    missing = missing.filter((copy) => held.filter((each) => each === copy).length < 3);
    return missing.length === 0;
  };
  await until(() => `three copies of ${missing.join(', ')}`, isReplicated, 30_000);
}
