import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { planReplicationFactor } from '../../../../src/server/ring/replication-plan.ts';
import { abortChange } from '../../../../src/server/ring/ring-change.ts';
import { planLeave } from '../../../../src/server/ring/ring-plan.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';

const key = 7;

/** A cluster without hints, in which the `stale` nodes have missed the newest write of the key. */
async function withStaleNodes(stale: readonly string[], options: SimulatedClusterOptions) {
  const cluster = await SimulatedCluster.start({
    isDurable: true,
    mode: 'READ-REPAIR',
    ...options,
  });
  await cluster.put('replica0', key, 'old', 'ALL');
  for (const node of stale) await cluster.time.settle(cluster.stopNode(node));
  await cluster.put(cluster.names.at(-1) ?? '', key, 'new');
  await Promise.all([cluster.time.advance(3_000), ...stale.map((node) => cluster.boot(node))]);
  for (const node of stale) assert.equal(cluster.held(node, key), 'old');
  return cluster;
}

/** Advances until the key has this many replicas, which is before any handoff. */
function untilReplicas(cluster: SimulatedCluster, count: number): Promise<void> {
  return cluster.time.until(() => cluster.ring.preferenceList(key).length === count, 120_000, 1);
}

function setReplicationFactor(cluster: SimulatedCluster, factor: number): Promise<void> {
  return cluster.time.settle(
    cluster.carryOut('replica0', (ring) => planReplicationFactor(ring, factor)),
  );
}

describe('the replicas that stay in a shrinking preference list', () => {
  it('have every write when a lost node and then a running one leave', async () => {
    const cluster = await withStaleNodes(['replica0'], { nodes: 3 });
    const { time } = cluster;
    cluster.kill('replica2');
    await time.settle(
      cluster.carryOut('replica0', (ring) => planLeave(ring, 'replica2'), ['replica2']),
    );
    await untilReplicas(cluster, 2);
    assert.equal(cluster.held('replica0', key), 'new');
    await time.until(() => cluster.ring.change === undefined, 60_000, 100);
    await time.settle(cluster.leave('replica0', 'replica1'));
    await time.until(() => cluster.ring.nodes.length === 1, 60_000, 100);
    assert.equal(await cluster.get('replica0', key), 'new');
  });

  it('wait for a leaving node that holds the only copy while another rebuilds', async () => {
    const cluster = await withStaleNodes(['replica0'], { nodes: 3 });
    const { time } = cluster;
    cluster.kill('replica2');
    cluster.wipe('replica2');
    await Promise.all([cluster.boot('replica2'), time.advance(5_000)]);
    await time.settle(cluster.leave('replica0', 'replica1'));
    await time.advance(5_000);
    cluster.host('replica1').pause();
    await time.advance(60_000);
    await assert.rejects(cluster.get('replica0', key), { code: 'NOT_ENOUGH_REPLICAS' });
    cluster.host('replica1').resume();
    await untilReplicas(cluster, 2);
    assert.equal(await cluster.get('replica0', key), 'new');
  });

  it('have every write when five replicas become three', async () => {
    const cluster = await withStaleNodes(['replica0', 'replica1'], {
      nodes: 5,
      replicationFactor: 5,
    });
    await setReplicationFactor(cluster, 3);
    await untilReplicas(cluster, 3);
    assert.deepEqual(
      cluster.ring.preferenceList(key).map((node) => cluster.held(node, key)),
      ['new', 'new', 'new'],
    );
  });
});

describe('a change of the replication factor', () => {
  it('takes effect when it completes, and is undone by an abort', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, nodes: 5 });
    const { time } = cluster;
    const holders = () =>
      cluster.names.filter((node) => cluster.held(node, key) === 'value').length;
    await cluster.put('replica0', key, 'value', 'ALL');
    await setReplicationFactor(cluster, 5);
    await untilReplicas(cluster, 5);
    await time.settle(cluster.engine('replica0').parts.ringChanges.decide(abortChange));
    await time.until(() => cluster.isRingSettled(), 60_000, 100);
    assert.deepEqual([cluster.ring.replicationFactor, holders()], [3, 3]);
    await setReplicationFactor(cluster, 5);
    await time.until(() => cluster.isRingSettled(), 60_000, 100);
    assert.deepEqual([cluster.ring.replicationFactor, holders()], [5, 5]);
  });

  it('rejects the current factor and any factor outside 1 to 256', async () => {
    const { ring } = new SimulatedCluster();
    for (const factor of [0, 3, 257]) {
      assert.throws(() => planReplicationFactor(ring, factor), { code: 'INVALID_ARGUMENT' });
    }
  });
});

describe('a node that rebuilds while another of five replicas is lost', () => {
  it('finishes once a ring change declares that replica lost', async () => {
    const cluster = await withStaleNodes(['replica0', 'replica1'], {
      nodes: 5,
      replicationFactor: 5,
    });
    const { time } = cluster;
    cluster.kill('replica4');
    cluster.kill('replica3');
    cluster.wipe('replica3');
    await Promise.all([cluster.boot('replica3'), time.advance(5_000)]);
    await time.settle(
      cluster.carryOut('replica0', (ring) => planLeave(ring, 'replica4'), ['replica4']),
    );
    await time.until(() => cluster.ring.change === undefined, 120_000, 100);
    assert.deepEqual(
      cluster.ring.nodes.map((node) => cluster.held(node, key)),
      Array(4).fill('new'),
    );
  });
});
