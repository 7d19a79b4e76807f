import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nextEpoch } from '../../../../src/server/ring/ring-change.ts';
import type { SimulatedClusterOptions } from '../../../support/simulated-cluster.ts';
import { AdvisedOperator, textOf } from '../../simulator/advised-operator.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

/** A new cluster that holds key 7. */
async function founded(options: SimulatedClusterOptions = {}) {
  const cluster = new OperatedCluster({ nodes: 3, ...options });
  await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  await cluster.time.advance(2_000);
  await cluster.put('replica0', 7, 'kept', 'ALL');
  const status = async (node: string) => textOf(await cluster.time.settle(cluster.status(node)));
  return {
    cluster,
    time: cluster.time,
    status,
    operator: new AdvisedOperator(cluster, cluster.random),
  };
}

describe('without an intact majority', () => {
  it('status and ring commands say so, and the dead node can still end the outage', async () => {
    const { cluster, operator, status, time } = await founded();
    cluster.kill('replica2');
    await cluster.loseDisk('replica1');
    await time.advance(6_000);
    const text = await status('replica0');
    assert.match(text, /\| No majority of intact replicas.*with its data.*quorate salvage/);
    assert.doesNotMatch(text, /--rebuild|remove it|full disk/);
    await assert.rejects(
      operator.ring('replica0', 'leave', { node: 'replica2', without: 'replica2' }),
      {
        message: /replica1 is rebuilding and replica2 cannot be reached/,
        mayHaveApplied: false,
      },
    );
    assert.equal(await operator.recover(), 'healthy');
    assert.equal(cluster.held('replica1', 7), 'kept');
  });
});

describe('the status of a peer that has refused a node', () => {
  it('advises against a plain restart, until the node is back with its data', async () => {
    const { cluster, operator, status, time } = await founded({ nodes: 2, replicationFactor: 2 });
    cluster.kill('replica1');
    cluster.disk('replica1').unmount();
    operator.start('replica1');
    await time.advance(6_000);
    assert.match(await status('replica0'), /\| replica1 was refused.*do not restart it unchanged/);
    assert.equal(await operator.recover(), 'healthy');
    cluster.kill('replica1');
    await time.advance(3_000);
    assert.match(await status('replica0'), /\| Start it again/);
  });
});

describe('a rebuild', () => {
  it('of two of five replicas completes', async () => {
    const { cluster, time } = await founded({ nodes: 5, replicationFactor: 5 });
    for (const node of ['replica3', 'replica4']) await cluster.loseDisk(node);
    await time.advance(40_000);
    assert.equal(cluster.held('replica3', 7), 'kept');
    assert.equal(await cluster.get('replica4', 7, 'ALL'), 'kept');
  });

  it('keeps a completed stream from a dead source in an epoch that moves no token', async () => {
    const { cluster, time } = await founded();
    await cluster.loseDisk('replica1');
    await time.advance(5_000);
    cluster.network.cut('replica1', 'replica2');
    const { rebuild, ring, ringChanges } = cluster.engine('replica1').parts;
    await time.until(() => rebuild?.status().sourcesDone === 1, 60_000, 100);
    await time.advance(1_000);
    const { epoch } = ring.current;
    await time.settle(ringChanges.decide((current) => nextEpoch(current, {})));
    assert.equal(ring.current.epoch, epoch + 1);
    cluster.kill('replica0');
    cluster.network.heal();
    await time.advance(10_000);
    assert.equal(await cluster.get('replica1', 7), 'kept');
  });
});

describe('a leaver whose dirty tokens need a lost node', () => {
  for (const mode of ['BOTH', 'NONE'] as const) {
    it(`leaves, and the others keep its marks, in mode ${mode}`, async () => {
      const { cluster, operator, time } = await founded({ nodes: 4, mode });
      cluster.kill('replica2');
      await time.settle(
        cluster.engine('replica3').parts.backlog.dirty.markLostBacklog(['replica1']),
      );
      const node = await operator.startNewNode();
      await operator.ring('replica0', 'replace', {
        node,
        replaced: 'replica3',
        without: 'replica2',
      });
      await time.until(() => !cluster.ring.nodes.includes('replica3'), 60_000, 200);
      await time.advance(1_000);
      assert.ok(cluster.engine('replica0').parts.backlog.dirty.of('replica1').has(7));
    });
  }
});

describe('a data mark that coincides with a reconnection', () => {
  it('never makes an intact node look like an old copy', async () => {
    const { cluster, time } = await founded();
    const { network, random } = cluster;
    network.delayMs = () => (random.fraction() < 0.3 ? random.below(900) : 1);
    for (let round = 0; round < 600; round++) {
      const [node, peer] = [random.pick(cluster.names), random.pick(cluster.names)];
      // Closes the stream in one direction only.
      cluster.engine(node).parts.links.linkTo(peer)?.onMisdialed('another');
      cluster.markData(random.pick([node, peer]));
      await time.advance(random.below(500));
    }
    assert.deepEqual(cluster.refusals, []);
    network.delayMs = () => 1;
    await time.advance(6_000);
    assert.equal(await cluster.get('replica1', 7, 'ALL'), 'kept');
  });
});

describe('after ZooKeeper and one node have lost a shared disk, and that node has started first', () => {
  it('the error of an intact node leads back to health', async () => {
    const { cluster, operator, time } = await founded({ hasZookeeper: true });
    for (const node of cluster.names) cluster.kill(node);
    cluster.zookeeper?.wipe();
    cluster.disk('replica0').wipe();
    cluster.disk('replica0').omitFlag();
    await time.settle(cluster.boot('replica0'));
    await assert.rejects(
      time.settle(cluster.boot('replica1')),
      /stop its nodes and delete the root/,
    );
    cluster.kill('replica0');
    cluster.zookeeper?.wipe();
    operator.lostDisks.add('replica0');
    for (const node of ['replica1', 'replica2']) operator.start(node);
    await time.advance(16_000);
    assert.equal(await operator.recover(), 'healthy');
    assert.equal(cluster.held('replica0', 7), 'kept');
  });
});
