import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { testSeed } from '../../../support/seed.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';
import { fencingToken } from '../../simulator/restores.ts';

const all = ['replica0', 'replica1', 'replica2'];

/** Restarts nodes with their own volumes or without them, and waits beyond the startup window. */
async function start(cluster: OperatedCluster, nodes: string[], volume: 'mount' | 'unmount') {
  for (const node of nodes) {
    cluster.kill(node);
    cluster.disk(node)[volume]();
    cluster.boot(node).catch(() => cluster.kill(node));
  }
  await cluster.time.advance(15_000);
}

/** A new cluster that holds key 7. */
async function founded(nodes: string[], hasZookeeper = true): Promise<OperatedCluster> {
  const cluster = new OperatedCluster({ nodes: 3, hasZookeeper });
  await cluster.time.settle(Promise.all(nodes.map((node) => cluster.boot(node))));
  await cluster.put('replica0', 7, 'kept');
  return cluster;
}

function setZookeeper(cluster: OperatedCluster, state: 'up' | 'down', nodes = all): void {
  for (const node of nodes) Object.assign(cluster.zookeeper?.serverOf(node) ?? {}, { state });
}

async function assertRecovers(cluster: OperatedCluster): Promise<void> {
  await start(cluster, all, 'mount');
  assert.deepEqual(cluster.joined, all);
  assert.deepEqual(cluster.refusals, []);
  assert.equal(await cluster.get('replica2', 7, 'ALL'), 'kept');
}

/** Leaves replica2 running alone, as a member that has never met replica1. */
async function withLateMember(): Promise<OperatedCluster> {
  const cluster = await founded(['replica0', 'replica1']);
  cluster.kill('replica1');
  cluster.add('replica2');
  await start(cluster, ['replica2'], 'mount');
  cluster.kill('replica0');
  assert.deepEqual(cluster.joined, ['replica2']);
  return cluster;
}

describe('an empty directory of a node that has run before', () => {
  for (const hasZookeeper of [true, false]) {
    it(`forms no quorum with another one, ${hasZookeeper ? 'with' : 'without'} ZooKeeper`, async () => {
      const cluster = await founded(all, hasZookeeper);
      cluster.kill('replica2');
      await start(cluster, ['replica0', 'replica1'], 'unmount');
      assert.deepEqual(cluster.joined, []);
      await assert.rejects(cluster.get('replica0', 7), { code: 'NODE_NOT_READY' });
      await assertRecovers(cluster);
    });
  }

  it('is not admitted by a member that has never met the node', async () => {
    const cluster = await withLateMember();
    await start(cluster, ['replica1'], 'unmount');
    assert.deepEqual(cluster.joined, ['replica2']);
    await assert.rejects(cluster.get('replica2', 7), { code: 'NOT_ENOUGH_REPLICAS' });
    await assertRecovers(cluster);
  });

  it('does not join through ZooKeeper after a peer has refused it', async () => {
    const cluster = new OperatedCluster({ nodes: 3, hasZookeeper: true });
    for (const node of ['replica0', 'replica1']) void cluster.boot(node);
    await cluster.time.advance(3_000);
    // ZooKeeper records neither the first directory of replica2 nor that the cluster is ready.
    setZookeeper(cluster, 'down');
    for (const node of all) cluster.zookeeper?.expire(node);
    await start(cluster, all, 'mount');
    await cluster.put('replica0', 7, 'kept', 'ALL');
    // The peers refuse replica2 at once, but its startup waits for them to register.
    setZookeeper(cluster, 'up', ['replica2']);
    await start(cluster, ['replica2'], 'unmount');
    assert.equal(cluster.disk('replica2').clusterId, '');
    await assertRecovers(cluster);
  });

  it('is not admitted by that member as a seed either', async () => {
    const cluster = await withLateMember();
    cluster.announcing.add('replica1');
    await start(cluster, ['replica1'], 'unmount');
    assert.deepEqual(cluster.joined, ['replica2']);
    assert.match(cluster.engine('replica1').parts.links.warnings().join(), /ZooKeeper records/);
  });

  for (const fault of ['down', 'wiped']) {
    it(`is not admitted by that member and another empty node while ZooKeeper is ${fault}`, async () => {
      const cluster = await withLateMember();
      if (fault === 'down') setZookeeper(cluster, 'down');
      else cluster.zookeeper?.wipe();
      await cluster.time.advance(15_000);
      // The member rejects replica0, which it has met. Until then, replica0 welcomes replica1.
      cluster.network.cut('replica0', 'replica2');
      await start(cluster, ['replica0', 'replica1'], 'unmount');
      assert.deepEqual(cluster.joined, ['replica2']);
    });
  }

  it('cannot claim to be the first after the real one joined without ZooKeeper', async () => {
    const cluster = await founded(['replica0', 'replica1']);
    cluster.add('replica2');
    setZookeeper(cluster, 'down', ['replica2']);
    await start(cluster, ['replica2'], 'mount');
    assert.deepEqual(cluster.joined, all);
    setZookeeper(cluster, 'up');
    await cluster.time.advance(15_000);
    for (const node of all) cluster.kill(node);
    await start(cluster, ['replica2'], 'unmount');
    assert.deepEqual(cluster.joined, []);
  });

  it('does not serve alone if the real one never reached ZooKeeper', async () => {
    const cluster = await founded(['replica0', 'replica1']);
    setZookeeper(cluster, 'down', ['replica2']);
    await start(cluster, ['replica2'], 'mount');
    await cluster.put('replica0', 7, 'kept', 'ALL');
    for (const node of all) cluster.kill(node);
    setZookeeper(cluster, 'up');
    await start(cluster, ['replica2'], 'unmount');
    await assert.rejects(cluster.get('replica2', 7, 'ONE'), { code: 'NODE_NOT_READY' });
    await assertRecovers(cluster);
  });
});

describe('a new cluster', () => {
  it('admits two late nodes that ZooKeeper cannot vouch for once one of them rebuilds', async () => {
    const cluster = new OperatedCluster({ nodes: 3, hasZookeeper: true });
    for (const node of all) cluster.add(node);
    await start(cluster, ['replica0'], 'mount');
    cluster.zookeeper?.wipe();
    await cluster.time.advance(15_000);
    await start(cluster, ['replica1', 'replica2'], 'mount');
    assert.deepEqual(cluster.joined, ['replica0']);
    assert.match(cluster.engine('replica1').parts.links.warnings().join(), /wait for each other/);
    cluster.disk('replica1').rebuild();
    await start(cluster, ['replica1'], 'mount');
    await cluster.time.advance(60_000);
    await cluster.put('replica2', 7, 'kept', 'ALL');
    assert.equal(await cluster.get('replica1', 7, 'ALL'), 'kept');
  });

  it('starts while its ZooKeeper is down', async () => {
    const cluster = new OperatedCluster({ nodes: 3, hasZookeeper: true });
    setZookeeper(cluster, 'down');
    await cluster.time.settle(Promise.all(all.map((node) => cluster.boot(node))));
    assert.deepEqual(cluster.joined, all);
  });

  it('gets one ID although its ZooKeeper starts late', async () => {
    for (let round = 0; round < 8; round++) {
      const seed = testSeed + round;
      const cluster = new OperatedCluster({ nodes: 3, hasZookeeper: true, seed });
      setZookeeper(cluster, 'down');
      const booted = Promise.all(all.map((node) => cluster.boot(node)));
      await cluster.time.advance(2_000);
      setZookeeper(cluster, 'up', ['replica1']);
      // The peers learn only from ZooKeeper that replica1 has founded the cluster.
      cluster.network.delayMs = (from) => (from === 'replica1' ? 150 * round : 1);
      await cluster.time.until(() => cluster.zookeeper?.hasCluster === true, 5_000, 1);
      setZookeeper(cluster, 'up');
      await cluster.time.settle(booted);
      assert.equal(cluster.clusterIds.size, 1, `seed ${seed}`);
    }
  });

  it('does not form under the ZooKeeper root of a cluster whose volumes are unmounted', async () => {
    const cluster = await founded(all);
    for (const node of all) cluster.kill(node);
    await cluster.time.advance(10_000);
    await start(cluster, all, 'unmount');
    assert.deepEqual(cluster.joined, []);
    const { warnings } = await cluster.time.settle(cluster.status('replica0'));
    assert.match(warnings.join(), /root belongs to another cluster.*is its volume mounted/);
    await assertRecovers(cluster);
  });

  it('replaces a wiped one once the root is deleted as advised, with greater fencing tokens', async () => {
    const cluster = await founded(all);
    const { time, zookeeper } = cluster;
    const lock = () => time.settle(fencingToken(cluster, 'replica1', 'lock'));
    const before = await lock();
    await start(cluster, all, 'unmount');
    const { warnings } = await time.settle(cluster.status('replica0'));
    const advice =
      /stop all nodes and delete the root with zkCli.sh -server \S+ deleteall ([\w/]+)/;
    const [, root = ''] = advice.exec(warnings.join()) ?? assert.fail(warnings.join());
    for (const node of all) {
      cluster.kill(node);
      Object.assign(zookeeper?.serverOf(node) ?? {}, { delayMs: 20 });
    }
    zookeeper?.deleteAll(root);
    const boot = (node: string) => cluster.boot(node).then(() => cluster.registered.includes(node));
    assert.deepEqual(await time.settle(Promise.all(all.map(boot))), [true, true, true]);
    const after = await lock();
    assert.ok(before !== undefined && after !== undefined && after > before, `${before}, ${after}`);
  });

  it('forms although its founder crashed just after storing the ID', async () => {
    const cluster = new OperatedCluster({ nodes: 3, hasZookeeper: true });
    Object.assign(cluster.zookeeper?.serverOf('replica1') ?? {}, { delayMs: 20 });
    void cluster.boot('replica1');
    await cluster.time.until(() => cluster.zookeeper?.hasCluster === true, 10_000, 1);
    await start(cluster, all, 'mount');
    assert.deepEqual(cluster.joined, all);
  });
});
