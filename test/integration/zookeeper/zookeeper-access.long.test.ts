/** ACLs on a real ZooKeeper: other clients can read the cluster's znodes but not modify them. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { after, before, describe, it } from 'node:test';
import { CliProcess, freePorts, startNode, until } from '../../support/processes.ts';
import { skipWithoutZookeeper, zookeeperInstallation } from '../../support/zookeeper/zookeeper.ts';
import { createSession, ZookeeperCluster } from '../../support/zookeeper/zookeeper-cluster.ts';
import { codeOf } from '../../unit/zookeeper/zookeeper-fixture.ts';

const skip = skipWithoutZookeeper();
const auth = 'quorate:secret';
const bytes = new Uint8Array();

// The project's declarations cover only the part of the library that nodes use.
const { ACL, Id, Permission, createClient } = createRequire(import.meta.url)(
  'node-zookeeper-client',
);

describe('znodes of a cluster with ZooKeeper credentials', { skip }, () => {
  let cluster: ZookeeperCluster;

  before(async () => {
    const env = { QUORATE_ZOOKEEPER_AUTH: auth };
    cluster = await ZookeeperCluster.start({ nodes: 3, env });
  });

  after(() => cluster?.stop());

  const openSession = async (own: string | undefined) => {
    const session = createSession(cluster.zookeeper, own === undefined ? {} : { auth: own });
    session.start();
    await until('connected', () => session.state === 'connected');
    return session;
  };

  for (const [who, own] of [
    ['nobody', undefined],
    ['somebody with another password', 'quorate:guess'],
  ] as const) {
    it(`are read-only for ${who}`, async () => {
      const session = await openSession(own);
      try {
        for (const path of ['/status', '/ring', '/members/replica1']) {
          assert.ok((await session.get(path)) !== undefined, path);
          assert.equal(await codeOf(session.set(path, bytes)), 'NO_AUTH', path);
          assert.equal(await codeOf(session.delete(path)), 'NO_AUTH', path);
        }
        const [candidate] = (await session.children('/election')) ?? [];
        assert.equal(await codeOf(session.delete(`/election/${candidate}`)), 'NO_AUTH');
        assert.equal(await codeOf(session.createEphemeral('/members/x', bytes)), 'NO_AUTH');
        assert.equal(await codeOf(session.createSequential('/election/', bytes)), 'NO_AUTH');
        const replace = session.multi([
          { kind: 'delete', path: '/members/replica1' },
          { kind: 'create', path: '/members/replica1', data: bytes, mode: 'ephemeral' },
        ]);
        assert.equal(await codeOf(replace), 'NO_AUTH');
      } finally {
        await session.stop();
      }
    });
  }

  it('are protected when a restarted node creates them in a transaction', async () => {
    await cluster.nodes.restart('replica1');
    await cluster.untilWhole();
    const session = await openSession(undefined);
    const path = '/members/replica1';
    assert.equal(await codeOf(session.set(path, bytes)), 'NO_AUTH');
    assert.equal(await codeOf(session.delete(path)), 'NO_AUTH');
    await session.stop();
  });

  it('draw no warning', async () => {
    assert.deepEqual((await cluster.seenBy('replica0')).warnings, []);
  });

  it('are writable with the same credentials', async () => {
    const session = await openSession(auth);
    const { data, stat } = (await session.get('/status')) ?? assert.fail();
    assert.equal(await codeOf(session.set('/status', data, stat.version)), 'OK');
    await session.stop();
  });

  it('reject a node without the password, and the node reports it', async () => {
    await cluster.nodes.kill('replica2');
    const port = cluster.nodes.address('replica2').split(':')[1] ?? '';
    const words = ['replica', 'replica2', port, cluster.nodes.replicasFile, 'BOTH'];
    const stranger = new CliProcess([
      ...words,
      '--zookeeper',
      `${cluster.zookeeper.address}/quorate`,
    ]);
    await stranger.until('it says so', () => stranger.stderr.includes('access list'));
    await stranger.kill();
  });

  it('are open to all in a cluster without a password', async () => {
    const session = createSession(cluster.zookeeper, { root: '/open' });
    const other = createSession(cluster.zookeeper, { root: '/open' });
    for (const each of [session, other]) each.start();
    await until('connected', () => [session, other].every(({ state }) => state === 'connected'));
    await session.ensure('/');
    await session.createPersistent('/status', bytes);
    assert.equal(await codeOf(other.set('/status', bytes)), 'OK');
    assert.equal(await codeOf(other.delete('/status')), 'OK');
    await Promise.all([session.stop(), other.stop()]);
  });

  it('hold the --host of a node that is listed with a wildcard', async (context) => {
    const [port = 0] = await freePorts(1);
    const replicasFile = `${cluster.nodes.replicasFile}.wildcard`;
    writeFileSync(replicasFile, `n0 0.0.0.0 ${port}\n`);
    const args = ['--host=127.0.0.1', `--zookeeper=${cluster.zookeeper.address}/wildcard`];
    const node = await startNode({ name: 'n0', port, replicasFile, args });
    const session = createSession(cluster.zookeeper, { root: '/wildcard' });
    context.after(() => Promise.all([node.kill(), session.stop()]));
    session.start();
    await until('connected', () => session.state === 'connected');
    await until('the usable host is registered', async () =>
      Buffer.from((await session.get('/members/n0'))?.data ?? bytes).includes('127.0.0.1'),
    );
  });

  it('can live below a parent that the node may not read', async () => {
    const admin = createClient(cluster.zookeeper.address);
    admin.connect();
    const createOnly = [new ACL(Permission.CREATE, new Id('world', 'anyone'))];
    const session = createSession(cluster.zookeeper, { root: '/apps/quorate' });
    try {
      for (const [path, acl] of [
        ['/apps', createOnly],
        ['/apps/quorate', ACL.OPEN_ACL_UNSAFE],
      ] as const) {
        assert.ifError(await new Promise((resolve) => admin.create(path, bytes, acl, resolve)));
      }
      session.start();
      await until('connected', () => session.state === 'connected');
      await session.ensure('/members/deep');
      assert.ok(await session.get('/members/deep'));
    } finally {
      admin.close();
      await session.stop();
    }
  });

  it('require a user name and password, which errors never echo', async () => {
    const words = ['replica', 'replica0', '9', cluster.nodes.replicasFile, 'BOTH'];
    const refused = new CliProcess([...words, '--zookeeper', '127.0.0.1:9'], {
      env: { QUORATE_ZOOKEEPER_AUTH: 'only-a-secret' },
    });
    assert.equal((await refused.exited).code, 2);
    assert.match(refused.stderr, /ZooKeeper as user:password/);
    assert.doesNotMatch(refused.stderr, /only-a-secret/);
  });
});

it('reports a root that predates the password, until the printed commands close it', {
  skip,
}, async (context) => {
  const cluster = await ZookeeperCluster.start({ nodes: 2 });
  const stranger = createSession(cluster.zookeeper, {});
  context.after(() => stranger.stop().then(() => cluster.stop()));
  const warnings = async () => (await cluster.seenBy('replica0')).warnings;
  const restart = async (name: string) => {
    await cluster.nodes.restart(name, `--zookeeper-auth=${auth}`);
    await cluster.untilWhole();
  };
  await until('no node has a warning', async () => (await warnings()).length === 0);
  for (const name of cluster.names) await restart(name);
  // A peer's warning from before it joined stays until its next heartbeat.
  await until('one warning remains', async () => (await warnings()).length === 1);
  const [warning = ''] = await warnings();
  assert.match(warning, /without the password can change \/quorate/);
  assert.ok(cluster.nodes.node('replica0').stderr.includes('without the password can change'));

  const commands = [...warning.matchAll(/"(.*?)"/g)].map(([, command]) => `${command}\n`);
  const { java, classPath } = zookeeperInstallation() ?? assert.fail();
  const zkCli = ['-cp', classPath, 'org.apache.zookeeper.ZooKeeperMain'];
  const { status, stderr } = spawnSync(java, [...zkCli, '-server', cluster.zookeeper.address], {
    input: commands.join('').replace('USER:PASSWORD', auth),
    encoding: 'utf8',
  });
  assert.equal(status, 0, stderr);
  await until('the warning has ended', async () => (await warnings()).length === 0, 60_000);
  stranger.start();
  await until('connected', () => stranger.state === 'connected');
  assert.equal(await codeOf(stranger.createEphemeral('/members/x', bytes)), 'NO_AUTH');
  assert.equal(await codeOf(stranger.set('/ring', bytes)), 'NO_AUTH');
  await restart('replica1');
  await cluster.client('replica1').increment('count', 1n);

  // The command that a refusal prints deletes a root that has the password, or empties one whose parent is closed.
  const acl = 'x world:anyone:r,auth::cdrwa';
  spawnSync(java, [...zkCli, '-server', cluster.zookeeper.address], {
    input: `addauth digest admin:a\ncreate /apps ${acl}\naddauth digest ${auth}\ncreate /apps/own ${acl}\n`,
  });
  for (const [root, remaining] of [
    ['/closed', undefined],
    ['/apps/own', []],
  ] as const) {
    const owner = createSession(cluster.zookeeper, { root, auth });
    context.after(() => owner.stop());
    owner.start();
    await until('connected', () => owner.state === 'connected');
    await owner.ensure('/founding/replica0');
    const line = owner.deleteCommand.replace('USER:PASSWORD', auth).replace('zkCli.sh', '"$@"');
    await once(spawn('sh', ['-c', line, 'sh', java, ...zkCli], { stdio: 'ignore' }), 'exit');
    assert.deepEqual(await owner.children('/'), remaining);
  }
});
