/** A data directory remembers that it was served with users. */
import assert from 'node:assert/strict';
import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, it } from 'node:test';
import { freePorts, ProcessCluster, runCli } from '../../support/processes.ts';
import { serverFlags } from '../../support/security/cluster-certificates.ts';

const refusal = /last served with users.* --users .* QUORATE_INSECURE=true \(or pass --insecure\)/;
const node = 'replica0';
let cluster: ProcessCluster;
let users: string;

/** Reads a key over TLS, as the admin or without credentials. */
async function read(as: 'admin' | 'anyone'): Promise<string> {
  const authority = { certificate: join(cluster.folder.path, 'certificates', 'authority.crt') };
  const target = as === 'admin' ? flags() : serverFlags(cluster.address(node), authority);
  const { stdout } = await runCli(['get', 'card', '-o', 'raw', '--timeout=10s', ...target]);
  return stdout.trim();
}

const flags = (): readonly string[] => serverFlags(cluster.address(node), cluster.credentials);

async function assertRefused(...more: readonly string[]): Promise<void> {
  await cluster.stopNode(node);
  const files = readdirSync(cluster.directory(node));
  await assert.rejects(cluster.restart(node, ...more), refusal);
  assert.equal(cluster.node(node).exit?.code, 2);
  assert.deepEqual(readdirSync(cluster.directory(node)), files);
}

async function setUp(nodes: number): Promise<void> {
  cluster = new ProcessCluster({ isDurable: true }, await freePorts(nodes));
  cluster.setTls(true);
  const path = join(cluster.folder.path, 'users.txt');
  writeFileSync(path, 'user tester admin\n');
  users = `--users=${path}`;
  await Promise.all(cluster.names.map((name) => cluster.restart(name, users)));
  await cluster.untilMet();
  assert.equal((await runCli(['put', 'card', '4111', ...flags(), '--timeout=10s'])).code, 0);
}

afterEach(() => cluster.stop());

it('refuses a restart without users, until they return or --insecure turns them off', async () => {
  await setUp(1);
  await assertRefused();
  await assertRefused('--no-certificate');
  assert.equal((await runCli(['compact', cluster.directory(node)])).code, 0);
  await assertRefused();
  await cluster.restart(node, users);
  assert.deepEqual([await read('admin'), await read('anyone')], ['4111', '']);

  await cluster.restart(node, '--insecure');
  assert.equal(await read('anyone'), '4111');
  await cluster.restart(node);
  assert.equal(await read('anyone'), '4111');
});

it('refuses a rebuild without users before it sets data aside, and remembers them after one', async () => {
  await setUp(3);
  const rebuild = ['--rebuild', `--join=${cluster.address('replica1')}`];
  await assertRefused(...rebuild);
  await cluster.restart(node, users, ...rebuild);
  await assertRefused();
});

it('refuses to restore a snapshot without the users of its cluster', async () => {
  await setUp(1);
  const snapshot = join(cluster.folder.path, 'snapshot');
  assert.equal((await runCli(['snapshot', snapshot, ...flags()])).code, 0);
  await cluster.stopNode(node);
  rmSync(cluster.directory(node), { recursive: true });
  renameSync(snapshot, cluster.directory(node));
  await assertRefused('--restore');
  await cluster.restart(node, '--restore', users);
  assert.deepEqual([await read('admin'), await read('anyone')], ['4111', '']);
});
