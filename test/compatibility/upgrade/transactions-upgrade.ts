/** What enabling transactions means for a cluster of an earlier release. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { exitCodes } from '../../../src/cli/framework/exit-code.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { CliProcess, freePorts, runCli, startCluster } from '../../support/processes.ts';
import { serverFlags } from '../../support/security/cluster-certificates.ts';
import { releaseProgram } from './release-build.ts';
import type { UpgradeCluster } from './upgrade-cluster.ts';

const enable = ['ring', 'enable-transactions', '--commit', 'no-rollback'];
const transfer = ['debit', 'credit'].map((key) => ({ key, ifAbsent: true, put: 'done' }) as const);
const reservedPrefix = Buffer.from('\xffquorate/decision/', 'latin1');
/** The second key has the length of a decision key. */
const reservedKeys = ['short', 'seventeen letters'].map((name) =>
  Buffer.concat([reservedPrefix, Buffer.from(name)]),
);

/** Checks a cluster in which a node is down or runs the earlier release. */
export async function assertNoTransactions(
  cluster: UpgradeCluster,
  client: QuorateClient,
): Promise<void> {
  await assert.rejects(client.transact(transfer), {
    mayHaveApplied: false,
    message: /run quorate ring enable-transactions/,
  });
  const isUp = (node: string) => cluster.node(node).exit === undefined;
  const upgraded = cluster.names.filter((node) => cluster.isUpgraded(node) && isUp(node));
  const obstacles = cluster.names
    .filter((node) => !upgraded.includes(node))
    .map(
      (node) => `${node} ${isUp(node) ? 'runs Quorate .* upgrade it first' : 'cannot be reached'}`,
    );
  const old = cluster.names.find((node) => !cluster.isUpgraded(node) && isUp(node));
  if (old) assert.match((await run(cluster, old, enable)).stderr, /upgrade every node first/);
  if (upgraded[0] === undefined || obstacles.length === 0) return;
  const { code, stderr } = await run(cluster, upgraded[0], enable);
  assert.match(stderr, new RegExp(obstacles.join('|')));
  assert.ok(code === exitCodes.refused || code === exitCodes.retryable, `exit code ${code}`);
}

/** Adds cases that run in order, on a cluster without TLS whose nodes have all been upgraded. */
export function describeEnablingTransactions(clusterOf: () => UpgradeCluster): void {
  let records: readonly unknown[];

  it('rolls back with all data until transactions are enabled', async () => {
    const cluster = clusterOf();
    records = await listRecords(cluster);
    assert.ok(records.length > 0);
    await restartAll(cluster, 'old');
    assert.deepEqual(await listRecords(cluster), records);
  });

  it('keeps keys with the reserved prefix, and enables transactions once they are deleted', async () => {
    const cluster = clusterOf();
    for (const key of reservedKeys)
      await cluster.clientOf('replica0').put(key, { kind: 'text', text: 'reserved' });
    await restartAll(cluster, 'new');
    const file = join(cluster.folder.path, 'reserved.ndjson');
    assert.equal((await run(cluster, 'replica0', ['export', file])).code, exitCodes.ok);
    assert.equal(readFileSync(file, 'utf8').match(/"reserved"/g)?.length, reservedKeys.length);
    const imported = await run(cluster, 'replica0', ['import', file]);
    assert.match(imported.stderr, /reserved for transactions/);
    assert.notEqual(imported.code, exitCodes.ok);

    await using client = await connect(cluster);
    for (const key of reservedKeys) {
      const { code, stderr } = await run(cluster, 'replica1', enable);
      assert.match(stderr, /some exist: copy them to other keys, and delete them/);
      assert.equal(code, exitCodes.refused);
      assert.equal(await client.get(key), 'reserved');
      await client.delete(key);
    }
    const { code, stderr } = await run(cluster, 'replica1', enable);
    assert.equal(code, exitCodes.ok, stderr);
    assert.deepEqual(await listRecords(cluster), records);
    assert.equal((await client.transact(transfer)).applied, true);
    assert.deepEqual([await client.get('debit'), await client.get('credit')], ['done', 'done']);
    records = await listRecords(cluster);
  });

  it('exports the writes of transactions in a form that the earlier release imports', async (t) => {
    const cluster = clusterOf();
    const program = releaseProgram(cluster.release.commit);
    const file = join(cluster.folder.path, 'enabled.ndjson');
    assert.equal((await run(cluster, 'replica0', ['export', file])).code, exitCodes.ok);
    const earlier = await startCluster({ nodes: 1, programOf: () => program });
    t.after(() => earlier.stop());
    const address = earlier.address('replica0');
    const importer = new CliProcess(['import', file, '-s', address], { program, input: '' });
    assert.equal((await importer.exited).code, exitCodes.ok, importer.stderr);
    await using client = await QuorateClient.connect(`quorate://${address}`);
    assert.deepEqual(await recordsOf(client), records);
  });

  it('refuses a rollback once transactions are enabled, even of all nodes', async () => {
    const cluster = clusterOf();
    await Promise.all(cluster.names.map((node) => cluster.kill(node)));
    await Promise.all(
      cluster.names.map((node) =>
        assert.rejects(cluster.restartAs(node, 'old'), /from a newer release/),
      ),
    );
    await restartAll(cluster, 'new');
    assert.deepEqual(await listRecords(cluster), records);
  });

  it('lets no empty node of the earlier release join or rebuild', async (t) => {
    const cluster = clusterOf();
    const advice = (node: string) => new RegExp(`runs a release without them: upgrade ${node}`);
    const [port] = await freePorts(1);
    const words = ['replica', 'late', String(port), `--join=${cluster.address('replica0')}`];
    const joiner = new CliProcess([...words, `--data-dir=${cluster.directory('late')}`], {
      program: releaseProgram(cluster.release.commit),
    });
    t.after(() => joiner.kill());
    await assert.rejects(
      joiner.until('it is ready', () => joiner.isReady),
      advice('late'),
    );

    await cluster.stopNode('replica2');
    rmSync(cluster.directory('replica2'), { recursive: true });
    await assert.rejects(cluster.restartAs('replica2', 'old', '--rebuild'), advice('replica2'));
    await cluster.restartAs('replica2', 'new', '--rebuild');
    await cluster.untilMet();
    assert.equal((await cluster.clientOf('replica2').describeCluster()).transactionsEnabled, true);
  });
}

function run(cluster: UpgradeCluster, node: string, words: readonly string[]) {
  return runCli([...words, ...serverFlags(cluster.address(node), cluster.credentials)]);
}

function connect(cluster: UpgradeCluster): Promise<QuorateClient> {
  const target = `quorate://${cluster.names.map((node) => cluster.address(node))}`;
  return QuorateClient.connect(target, { ...cluster.credentials, timeoutMs: 10_000 });
}

async function restartAll(cluster: UpgradeCluster, build: 'old' | 'new'): Promise<void> {
  await cluster.stopNodes();
  await Promise.all(cluster.names.map((node) => cluster.restartAs(node, build)));
  await cluster.untilMet();
}

async function listRecords(cluster: UpgradeCluster): Promise<readonly unknown[]> {
  await using client = await connect(cluster);
  return await recordsOf(client);
}

/** Leaves out keys with a TTL, which may expire between two lists. */
async function recordsOf(client: QuorateClient): Promise<readonly unknown[]> {
  const entries = await Array.fromAsync(client.list({}));
  return entries
    .filter(({ expireTimeMs }) => expireTimeMs === undefined)
    .map(({ key, value }) => ({ key, value }));
}
