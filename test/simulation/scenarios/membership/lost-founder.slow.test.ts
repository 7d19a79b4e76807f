import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { planJoin, planLeave } from '../../../../src/server/ring/ring-plan.ts';
import { dataPath } from '../../../support/disk/simulated-disk.ts';
import { testSeed } from '../../../support/seed.ts';
import { takeSnapshots } from '../../simulator/backups.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

/** A new cluster that holds key 7. */
async function founded(nodes: number, seed = testSeed): Promise<OperatedCluster> {
  const cluster = new OperatedCluster({ nodes, seed });
  await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  await cluster.put('replica0', 7, 'kept', 'ALL');
  return cluster;
}

/** A cluster that two nodes have joined and, by default, all founders but replica0 have left. */
async function grown(founders: number, leaving = founders - 1): Promise<OperatedCluster> {
  const cluster = await founded(founders);
  const { time } = cluster;
  const settled = () => time.until(() => cluster.isRingSettled(), 60_000, 100);
  const leavers = cluster.names.slice(1, 1 + leaving);
  for (const node of ['replica8', 'replica9']) {
    cluster.add(node);
    await time.settle(cluster.boot(node));
    await time.settle(cluster.carryOut('replica0', (ring) => planJoin(ring, node)));
    await settled();
  }
  for (const node of leavers) {
    await time.settle(cluster.carryOut('replica0', (ring) => planLeave(ring, node)));
    await settled();
    cluster.retire(node);
  }
  cluster.kill('replica0');
  return cluster;
}

/** The same cluster after replica0 has lost its disk. */
async function outgrown(founders: number): Promise<OperatedCluster> {
  const cluster = await grown(founders);
  cluster.wipe('replica0');
  return cluster;
}

/** The cluster passes `--join` to a node that has asked for it. */
async function checkRebuildsWithSeed(cluster: OperatedCluster): Promise<void> {
  cluster.kill('replica0');
  cluster.disk('replica0').rebuild();
  await cluster.time.settle(cluster.boot('replica0'));
  await cluster.time.until(
    () => cluster.engine('replica0').parts.rebuild?.status().isOver === true,
    60_000,
    100,
  );
  assert.equal(cluster.held('replica0', 7), 'kept');
  assert.equal(cluster.clusterIds.size, 1);
}

async function checkWaitsForSeed(cluster: OperatedCluster): Promise<void> {
  void cluster.boot('replica0');
  await cluster.time.advance(120_000);
  assert.ok(cluster.waitsForSeed('replica0'));
  await assert.rejects(cluster.put('replica0', 7, 'split'), { code: 'NODE_NOT_READY' });
}

describe('a founder that lost its disk and finds no peer in the replicas file', () => {
  it('refuses to rebuild without a seed if it founded the cluster alone', async () => {
    const cluster = await outgrown(1);
    await assert.rejects(cluster.time.settle(cluster.boot('replica0')), /add --join host:port/);
    await checkRebuildsWithSeed(cluster);
  });

  it('asks for a seed if the other founders have left', async () => {
    const cluster = await outgrown(3);
    await checkWaitsForSeed(cluster);
    await checkRebuildsWithSeed(cluster);
  });

  it('warns if it founded a second cluster while its peers were unreachable', async () => {
    const cluster = await outgrown(1);
    cluster.disk('replica0').omitFlag();
    for (const peer of cluster.names.slice(1)) cluster.network.cut(peer, 'replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    assert.deepEqual(cluster.engine('replica0').parts.links.warnings(), []);
    cluster.network.heal();
    await cluster.time.advance(5_000);
    assert.match(cluster.engine('replica0').parts.links.warnings().join(), /--rebuild --join/);
  });

  it('founds no second cluster when it is started without --rebuild', async () => {
    const cluster = await outgrown(1);
    cluster.disk('replica0').omitFlag();
    await checkWaitsForSeed(cluster);
    await checkRebuildsWithSeed(cluster);
  });
});

describe('a sole founder that rebuilds while no peer calls', () => {
  async function rebuildInSilence(cluster: OperatedCluster): Promise<void> {
    cluster.kill('replica0');
    for (const peer of cluster.names.slice(1)) cluster.network.cut(peer, 'replica0');
    cluster.disk('replica0').rebuild();
    cluster.setSeed('replica0', false);
    void cluster.boot('replica0');
    await cluster.time.advance(60_000);
  }

  it('founds a new cluster if its files list no other member', async () => {
    const cluster = await founded(1);
    await rebuildInSilence(cluster);
    await cluster.put('replica0', 8, 'new');
    assert.equal(await cluster.get('replica0', 7), undefined);
  });

  it('founds no new cluster if it was given a seed', async () => {
    const cluster = await founded(1);
    cluster.kill('replica0');
    cluster.disk('replica0').rebuild();
    cluster.setSeed('replica0', true);
    cluster.boot('replica0').catch(() => undefined);
    await cluster.time.advance(60_000);
    assert.equal(cluster.isUp('replica0'), false);
  });

  it('asks for a seed if its files come from a start that joined no cluster', async () => {
    const cluster = await outgrown(1);
    cluster.disk('replica0').omitFlag();
    await checkWaitsForSeed(cluster);
    await rebuildInSilence(cluster);
    assert.ok(cluster.waitsForSeed('replica0'));
  });
});

describe('a node that rebuilds on the files of another cluster', () => {
  it('does not propagate the foreign ring, and discards it when given a seed', async () => {
    const files = (await grown(3, 0)).disk('replica0').copyFolder(dataPath);
    const cluster = await founded(3, testSeed + 1);
    const ringOf = (node: string) => cluster.engine(node).parts.ring.current;
    const { versionBaseline } = ringOf('replica1');
    cluster.kill('replica0');
    cluster.wipe('replica0');
    cluster.disk('replica0').putBack(files);
    await checkWaitsForSeed(cluster);
    await checkRebuildsWithSeed(cluster);
    for (const node of cluster.names) {
      assert.deepEqual(ringOf(node).nodes, cluster.founders);
      assert.equal(ringOf(node).versionBaseline, versionBaseline);
    }
  });
});

describe('a restore of the founders', () => {
  it('does not let a node without a snapshot join a peer that was not stopped', async () => {
    const cluster = await founded(3);
    for (const node of ['replica0', 'replica1']) cluster.kill(node);
    cluster.restore('replica0', undefined);
    await assert.rejects(cluster.time.settle(cluster.boot('replica0')), /replica2 does not: /);
  });

  it('lets a rejected node rebuild afterwards', async () => {
    const cluster = await founded(3);
    cluster.kill('replica0');
    cluster.restore('replica0', undefined);
    await assert.rejects(cluster.time.settle(cluster.boot('replica0')), /use --rebuild/);
    await checkRebuildsWithSeed(cluster);
  });

  it('does not let a node without a snapshot adopt the ID of a seed left running', async () => {
    const cluster = await founded(3);
    cluster.kill('replica0');
    cluster.restore('replica0', undefined);
    cluster.setSeed('replica0', true);
    await assert.rejects(
      cluster.time.settle(cluster.boot('replica0')),
      /the node at .* does not: /,
    );
  });

  it('admits a node that restarts after one without a snapshot has finished', async () => {
    const cluster = await founded(2);
    const { time } = cluster;
    const snapshots = await time.settle(takeSnapshots(cluster));
    for (const node of cluster.names) cluster.kill(node);
    cluster.restore('replica0', undefined);
    cluster.restore('replica1', snapshots?.get('replica1'));
    const founder = cluster.boot('replica0');
    void cluster.boot('replica1');
    await time.until(() => cluster.joined.includes('replica0'), 10_000, 0.1);
    cluster.kill('replica1');
    assert.equal(cluster.disk('replica1').clusterId, '');
    await time.settle(founder);
    await time.settle(cluster.boot('replica1'));
    assert.deepEqual([cluster.joined.length, cluster.clusterIds.size], [2, 1]);
  });

  it('does not join a forgotten node that was rebuilt after an earlier restore', async () => {
    const cluster = await founded(3);
    const { time } = cluster;
    const restoreAll = async (nodes: readonly string[], snapshots = takeSnapshots(cluster)) => {
      const taken = await time.settle(snapshots);
      for (const node of nodes) cluster.kill(node);
      for (const node of nodes) cluster.restore(node, taken?.get(node));
    };
    await restoreAll(cluster.names);
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    const later = takeSnapshots(cluster);
    await time.settle(later);
    for (const node of ['replica1', 'replica2']) cluster.kill(node);
    cluster.wipe('replica2');
    await time.settle(cluster.boot('replica2'));
    await restoreAll(['replica0', 'replica1'], later);
    await assert.rejects(time.settle(cluster.boot('replica1')), /replica2 does not: /);
  });

  it('completes while a node that joined after the snapshots is still running', async () => {
    const cluster = await founded(3);
    const { time } = cluster;
    const snapshots = await time.settle(takeSnapshots(cluster));
    cluster.add('replica9');
    await time.settle(cluster.boot('replica9'));
    for (const [node, snapshot] of snapshots ?? assert.fail()) {
      cluster.kill(node);
      cluster.restore(node, snapshot);
    }
    await time.advance(5_000);
    for (const node of cluster.founders) {
      void cluster.boot(node);
      await time.advance(5_000);
    }
    assert.equal(await cluster.get('replica1', 7), 'kept');
  });
});
