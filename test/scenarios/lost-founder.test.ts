import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { planJoin, planLeave } from '../../src/server/ring/ring-plan.ts';
import { OperatedCluster } from '../simulation/operated-cluster.ts';

/** A cluster in which replica0 is the only founder left, beside two nodes that joined. It holds key 7. */
async function outgrown(founders: number): Promise<OperatedCluster> {
  const cluster = new OperatedCluster({ nodes: founders });
  const { time } = cluster;
  const settled = () => time.until(() => cluster.isRingSettled(), 60_000, 100);
  const leavers = cluster.names.slice(1);
  await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  await cluster.put('replica0', 7, 'kept');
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
  cluster.wipe('replica0');
  return cluster;
}

/** The cluster passes `--join` to a node that has asked for it. */
async function checkRebuildsWithSeed(cluster: OperatedCluster): Promise<void> {
  cluster.kill('replica0');
  cluster.disk('replica0').rebuild();
  await cluster.time.settle(cluster.boot('replica0'));
  await cluster.time.until(
    () => cluster.engine('replica0').rebuild?.status().isOver === true,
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
    assert.deepEqual(cluster.engine('replica0').links.warnings(), []);
    cluster.network.heal();
    await cluster.time.advance(5_000);
    assert.match(cluster.engine('replica0').links.warnings().join(), /--rebuild --join/);
  });

  it('founds no second cluster when it is started without --rebuild', async () => {
    const cluster = await outgrown(1);
    cluster.disk('replica0').omitFlag();
    await checkWaitsForSeed(cluster);
    await checkRebuildsWithSeed(cluster);
  });
});
