/**
 * Real processes of an earlier release and of this build in one cluster. See release-build.ts.
 * The slow suite upgrades from the latest release. The long suite runs both cases from 1.0.0 too,
 * each with and without TLS, and upgrades on a network address in a network namespace.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, it, type TestContext } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { hashPartitioner } from '../../../src/model/partitioner.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { programVersion } from '../../../src/server/process/program-version.ts';
import { DataDirectory } from '../../../src/server/storage/directory/data-directory.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import {
  describeInPrivateNetwork,
  isInPrivateNetwork,
  networkHost,
} from '../../support/network/private-network.ts';
import { freePorts, runCli, until } from '../../support/processes.ts';
import { serverFlags } from '../../support/security/cluster-certificates.ts';
import { describeLapsedCertificates } from '../../support/security/lapsed-certificates.ts';
import {
  latestRelease,
  releaseClient,
  releaseProgram,
  skipWithoutRelease,
} from './release-build.ts';
import { RoundRobinCaller } from './round-robin-caller.ts';
import { assertNoTransactions, describeEnablingTransactions } from './transactions-upgrade.ts';
import { lastOfVersion1, type Release, releases, UpgradeCluster } from './upgrade-cluster.ts';
import { UpgradeTraffic } from './upgrade-traffic.ts';

/** Keys that share token 0 with the key `0`, whose tombstone raises the GC threshold above them. */
const [agedCounter = '', ...crashCounters] = Array.from(
  { length: 3_000 },
  (_, index) => `aged/${index}`,
).filter((key) => hashPartitioner.tokenOf(encodeText(key)) === 0);

type Step = readonly [node: string, build: 'old' | 'new'];

const loopbackReleases = isInPrivateNetwork ? [] : releases;

for (const release of loopbackReleases) {
  for (const isUpgradeSecure of [true, false]) describeUpgrade(release, isUpgradeSecure);
}

// These cases are in this file so that the release is built only once.
for (const release of loopbackReleases) {
  const { commit, version } = release;
  const skip = (release !== releases.at(-1) && skipUnlessLong) || skipWithoutRelease(commit);
  describe(`release ${commit}`, { skip }, () => {
    const load = () => import(releaseClient(commit).href);
    describeLapsedCertificates({ version, load, failsRefusedWrites: version === '1.0.0' });
  });
}

const networkCommits = [lastOfVersion1.commit, latestRelease];

describeInPrivateNetwork(
  'a rolling upgrade and a full rollback, on a network address',
  {
    url: import.meta.url,
    skip: skipUnlessLong || skipWithoutRelease(...networkCommits),
    prepare: () => networkCommits.map(releaseProgram),
  },
  describeNetworkUpgrade,
);

/** Follows the upgrade steps of the changelog. */
function describeNetworkUpgrade(): void {
  const ports = [9090, 9091, 9092];
  const steps = (['new', 'old'] as const).flatMap((build) =>
    ports.map((_, index): Step => [`replica${index}`, build]),
  );
  let cluster: UpgradeCluster;
  afterEach(() => cluster.stop());

  it('needs QUORATE_INSECURE without users, which 1.0.2 ignores', async (t) => {
    const env: Record<string, string> = {};
    cluster = new UpgradeCluster(lastOfVersion1, ports, { host: networkHost, env });
    await cluster.start();
    await cluster.stopNode('replica0');
    await assert.rejects(cluster.restartAs('replica0', 'new'), /set QUORATE_INSECURE=true/);
    await cluster.restartAs('replica0', 'old');
    await cluster.untilMet();
    env['QUORATE_INSECURE'] = 'true';
    await upgradeUnderTraffic(cluster, t, steps);
    await assert.rejects(cluster.restart('replica0', '--insecure'), /insecure/);
  });

  it('needs nothing new with users, and the latest release restores the new snapshots', async (t) => {
    const release = releases.at(-1) ?? assert.fail();
    const args: string[] = [];
    cluster = new UpgradeCluster(release, ports, { host: networkHost, args });
    const users = join(cluster.folder.path, 'users.txt');
    writeFileSync(users, 'user tester admin\n');
    args.push(`--users=${users}`);
    cluster.setTls(true);
    await cluster.start();
    await upgradeUnderTraffic(cluster, t, steps);
    await restoreOnOldRelease(cluster);
  });
}

async function restoreOnOldRelease(cluster: UpgradeCluster): Promise<void> {
  const { names, credentials } = cluster;
  await cluster.clientOf('replica0').increment('restored', 1n);
  await cluster.stopNodes();
  await Promise.all(names.map((node) => cluster.restartAs(node, 'new')));
  const snapshotOf = (node: string) => `${cluster.directory(node)}.snapshot`;
  for (const node of names) {
    const target = serverFlags(cluster.address(node), credentials);
    assert.equal((await runCli(['snapshot', snapshotOf(node), ...target])).code, 0);
  }
  await cluster.stopNodes();
  for (const node of names) {
    rmSync(cluster.directory(node), { recursive: true });
    renameSync(snapshotOf(node), cluster.directory(node));
  }
  await Promise.all(names.map((node) => cluster.restartAs(node, 'old', '--restore')));
  await cluster.untilMet();
  const { value } = await cluster.clientOf('replica1').increment('restored', 1n);
  assert.deepEqual(value, { kind: 'text', text: '2' });
}

/** The cases share a cluster, because aging its keys is slow. Exactly one of them uses TLS. */
function describeUpgrade(release: Release, isUpgradeSecure: boolean): void {
  const label = (isSecure: boolean) => (isSecure ? 'with TLS' : 'without TLS');
  const isInSlowSuite = release === releases.at(-1) && isUpgradeSecure;
  const skip = (!isInSlowSuite && skipUnlessLong) || skipWithoutRelease(release.commit);
  describe(`a rolling upgrade from ${release.commit} ${label(isUpgradeSecure)}`, { skip }, () => {
    let cluster: UpgradeCluster;
    before(async () => {
      cluster = new UpgradeCluster(release, await freePorts(3));
      await ageCluster(cluster);
    });
    after(() => cluster?.stop());

    it('serves old and new clients throughout, with one rollback', async (t) => {
      await cluster.stopNodes();
      cluster.setTls(isUpgradeSecure);
      await cluster.start();
      await upgradeUnderTraffic(cluster, t, [
        ['replica0', 'new'],
        ['replica1', 'new'],
        ['replica1', 'old'],
        ['replica1', 'new'],
        ['replica2', 'new'],
      ]);
    });

    it(`keeps acknowledged writes when nodes roll back with proposals below the GC threshold, ${label(!isUpgradeSecure)}`, async (t) => {
      await cluster.stopNodes();
      cluster.setTls(!isUpgradeSecure);
      await rollBackWithProposals(cluster, t);
    });

    // The second case has turned TLS off.
    if (isInSlowSuite) describeEnablingTransactions(() => cluster);
  });
}

async function upgradeUnderTraffic(
  cluster: UpgradeCluster,
  t: TestContext,
  steps: readonly Step[],
): Promise<void> {
  const old: { QuorateClient: typeof QuorateClient } = await import(
    releaseClient(cluster.release.commit).href
  );
  const target = `quorate://${cluster.names.map((node) => cluster.address(node)).join()}`;
  const clients = await Promise.all(
    [QuorateClient, old.QuorateClient].map((each) =>
      each.connect(target, { ...cluster.credentials, timeoutMs: 10_000 }),
    ),
  );
  const [newClient = assert.fail()] = clients;
  const caller = new RoundRobinCaller(cluster);
  const traffic = new UpgradeTraffic(clients, caller, agedCounter);
  t.after(async () => {
    await traffic.stop();
    caller.close();
    await Promise.all(clients.map((client) => client.close()));
  });
  await traffic.progress();
  for (const [index, [node, release]] of steps.entries()) {
    traffic.phase = `step ${index + 1}: ${node} to ${release}`;
    const { code } = await cluster.stopNode(node);
    assert.equal(code, 0, `${traffic.phase}: ${cluster.node(node).stderr.slice(-2_000)}`);
    await traffic.progress();
    await assertNoTransactions(cluster, newClient);
    await cluster.restartAs(node, release);
    await cluster.untilMet();
    await assertVersions(cluster);
    await assertNoTransactions(cluster, newClient);
    await traffic.progress();
  }
  traffic.phase = 'after the last step';
  await traffic.progress();
  await traffic.verify();
  await traffic.stop();
  t.diagnostic(
    `rounds ${JSON.stringify([...traffic.attempts])}, ${traffic.failures.length} failed`,
  );
  t.diagnostic([...new Set(traffic.failures.map(({ kind, code }) => `${kind} ${code}`))].join());
  assert.deepEqual(traffic.failures, []);
}

async function rollBackWithProposals(cluster: UpgradeCluster, t: TestContext): Promise<void> {
  // Only two nodes get the increments, and both crash right after acknowledging them.
  const pair = ['replica0', 'replica1'];
  const client = cluster.clientOf('replica0');
  const increment = (key: string) => client.increment(key, 1n);
  const [busy, quiet] = [crashCounters.slice(0, 4), crashCounters.slice(4)];
  const acknowledged = new Map<string, string>();
  const count = async (key: string) => acknowledged.set(key, (await increment(key)).version);
  let pending = 0;
  for (let attempt = 0; pending === 0; attempt++) {
    assert.ok(attempt < 10, 'no crash left a pending proposal');
    await Promise.all(pair.map((node) => cluster.restartAs(node, 'new')));
    await cluster.untilMet(pair);
    await client.connect();
    await Promise.all(busy.map(count));
    const inFlight = Promise.allSettled(
      busy.map(async (key) => {
        for (;;) await count(key);
      }),
    );
    await Promise.all(quiet.map(count));
    await Promise.all([inFlight, ...pair.map((node) => cluster.kill(node))]);
    pending = await countProposals(cluster, 'replica0');
  }
  t.diagnostic(`${pending} proposals pending at the rollback`);
  await Promise.all([cluster.restartAs('replica0', 'old'), cluster.restartAs('replica2', 'new')]);
  await cluster.untilMet(['replica0', 'replica2']);
  await assertNotStale(cluster, acknowledged);
  await cluster.restartAs('replica1', 'old');
  await cluster.untilMet();
  await assertNotStale(cluster, acknowledged);
  await Promise.all(pair.map((node) => cluster.restartAs(node, 'new')));
  await cluster.untilMet();
  await assertNotStale(cluster, acknowledged);
  await Promise.all(crashCounters.map((key) => cluster.clientOf('replica2').increment(key, 1n)));
}

/** Runs the old release until its counters are below the GC threshold. */
async function ageCluster(cluster: UpgradeCluster): Promise<void> {
  for (const node of cluster.names) cluster.skew(node, -600_000);
  await Promise.all(cluster.names.map((node) => cluster.restart(node, '--tombstone-age=1s')));
  await cluster.untilMet();
  const client = cluster.clientOf('replica0');
  const counters = [agedCounter, ...crashCounters];
  await Promise.all(counters.map((key) => client.increment(key, 0n)));
  await client.delete('0', { consistency: 'ALL' });
  for (const node of cluster.names) cluster.skew(node, 0);
  const isCollected = (node: string) => cluster.node(node).stderr.includes('old tombstones');
  await until('the tombstone is collected', () => cluster.names.every(isCollected), 90_000);
}

async function assertVersions(cluster: UpgradeCluster): Promise<void> {
  const versionOf = (node: string) =>
    cluster.isUpgraded(node) ? programVersion() : cluster.release.version;
  const { nodes } = await cluster.clientOf('replica0').describeCluster();
  assert.deepEqual(
    nodes.map(({ version }) => version),
    cluster.names.map(versionOf),
  );
  const metrics = await cluster.metrics('replica0');
  assert.ok(
    metrics.includes(`quorate_peer_info{peer="replica1",version="${versionOf('replica1')}"} 1`),
  );
  const { stdout, stderr } = await runCli([
    'status',
    ...serverFlags(cluster.address('replica0'), cluster.credentials),
  ]);
  assert.match(stdout + stderr, new RegExp(`${versionOf('replica2')} on (all nodes|.*replica2)`));
}

/** Counts in a copy, because opening a directory replays its journal. */
async function countProposals(cluster: UpgradeCluster, node: string): Promise<number> {
  const copy = mkdtempSync(join(cluster.folder.path, 'copy-'));
  cpSync(cluster.directory(node), copy, {
    recursive: true,
    filter: (path) => !path.endsWith('lock'),
  });
  const components = { clock: new SystemClock(), random: new SystemRandom() };
  const directory = await DataDirectory.open(components, copy, {
    clusterName: 'quorate',
    node,
    rebuild: false,
  });
  const pending = crashCounters.filter((key) => directory.tables.get('proposals', encodeText(key)));
  await directory.close();
  return pending.length;
}

/** No read may be older than an acknowledged write or an earlier read. */
async function assertNotStale(
  cluster: UpgradeCluster,
  versions: Map<string, string>,
): Promise<void> {
  const client = cluster.clientOf('replica2').within(1_000);
  const check = ([key, known]: readonly [string, string]) =>
    until(`${key} is readable`, async () => {
      const entry = await client.get(key).catch(() => undefined);
      if (entry === undefined) return false;
      assert.ok(entry.version >= known, `${key} went back from ${known} to ${entry.version}`);
      versions.set(key, entry.version);
      return true;
    });
  await Promise.all([...versions].map(check));
}
