import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  ChangeRingRequest,
  ChangeRingRequest_Action,
} from '../../../../generated/quorate/v1/cluster.ts';
import { planJoin, planReplace } from '../../../../src/server/ring/ring-plan.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const keys = Array.from({ length: 32 }, (_, index) => index * 8);

async function filled(nodes = 4, replicationFactor = 3): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ nodes, replicationFactor, isDurable: true });
  for (const key of keys) await cluster.put('replica0', key, `value of ${key}`);
  return cluster;
}

/** Waits for the ring to settle and asserts that each key is on exactly its replicas. */
async function checkKeys(cluster: SimulatedCluster): Promise<void> {
  await cluster.time.until(() => cluster.isRingSettled(), 120_000, 100);
  for (const key of keys) {
    assert.equal(await cluster.get('replica4', key), `value of ${key}`);
    const holders = cluster.ring.nodes.filter((node) => cluster.held(node, key) !== undefined);
    assert.deepEqual(holders.sort(), [...cluster.replicasOf(Uint8Array.of(key))].sort());
  }
}

describe('a new node', () => {
  it('takes an equal share of tokens despite crashing during bootstrap', async () => {
    const cluster = await filled();
    const { time } = cluster;
    await time.settle(cluster.join('replica4', 'replica1'));
    await time.settle(cluster.carryOut('replica0', (ring) => planJoin(ring, 'replica4')));
    await time.until(() => !cluster.ring.jointTokens.isEmpty, 10_000, 10);
    cluster.kill('replica4');
    await time.advance(3_000);
    await time.settle(cluster.boot('replica4'));
    await checkKeys(cluster);
    assert.equal(cluster.ring.tokensOwned('replica4'), 51);
  });

  it('replaces a node that was lost with its disk', async () => {
    const cluster = await filled();
    const { time } = cluster;
    cluster.kill('replica2');
    // Replica 2 misses these, and will never get them.
    for (const key of keys) await cluster.put('replica0', key, `value of ${key}`);
    const owned = cluster.ring.owners.map((owner) => owner === 'replica2');
    await time.settle(cluster.join('replica4', 'replica1'));
    const planOf = (ring: typeof cluster.ring) => planReplace(ring, 'replica2', 'replica4');
    await time.settle(cluster.carryOut('replica0', planOf, ['replica2']));
    await checkKeys(cluster);
    assert.deepEqual(cluster.ring.nodes, ['replica0', 'replica1', 'replica3', 'replica4']);
    assert.deepEqual(
      cluster.ring.owners.map((owner) => owner === 'replica4'),
      owned,
    );
    await time.until(() => cluster.owesNothing(), 60_000, 100);
    // A restarting node must not wait for the replaced node.
    cluster.kill('replica0');
    await time.settle(cluster.boot('replica0'));
    await checkKeys(cluster);
  });
});

describe('nodes whose disks were lost, one after the other', () => {
  /** Wipes a node's disk and waits for the rebuild to finish. */
  async function rebuild(cluster: SimulatedCluster, node: string): Promise<void> {
    const { time } = cluster;
    await cluster.loseDisk(node);
    const { rebuild: rebuilt } = cluster.engine(node).parts;
    await time.until(() => rebuilt?.status().isOver === true, 120_000, 100);
  }

  it('can still replace a lost node', async () => {
    const cluster = await filled(3);
    const { time } = cluster;
    await rebuild(cluster, 'replica1');
    cluster.kill('replica2');
    await time.settle(cluster.join('replica4', 'replica0'));
    await time.settle(
      cluster.carryOut('replica0', (ring) => planReplace(ring, 'replica2', 'replica4'), [
        'replica2',
      ]),
    );
    await checkKeys(cluster);
    assert.deepEqual(cluster.ring.nodes, ['replica0', 'replica1', 'replica4']);
  });

  it('can still agree on ring changes', async () => {
    const cluster = await filled(3);
    const { time } = cluster;
    for (const node of cluster.names) await rebuild(cluster, node);
    await time.settle(cluster.join('replica4', 'replica0'));
    await time.settle(cluster.carryOut('replica0', (ring) => planJoin(ring, 'replica4')));
    await checkKeys(cluster);
  });
});

describe('two lost nodes out of five, with replication factor 5', () => {
  it('are replaced one after the other', async () => {
    const cluster = await filled(5, 5);
    const { time } = cluster;
    const { changeRing } = handlersOf(cluster, 'replica0');
    const change = (wish: Partial<ChangeRingRequest>) =>
      time.settle(
        Promise.resolve(changeRing(ChangeRingRequest.fromPartial(wish), { timeoutMs: 10_000 })),
      );
    for (const node of ['replica3', 'replica4']) cluster.kill(node);
    await time.advance(3_000);
    for (const [replaced, node, without] of [
      ['replica3', 'replica5', 'replica4'],
      ['replica4', 'replica6', ''],
    ] as const) {
      await time.settle(cluster.join(node, 'replica1'));
      await time.advance(1_000);
      const wish = { action: ChangeRingRequest_Action.REPLACE, replaced, node, without };
      const { planId } = await change(wish);
      await change({ ...wish, planId });
      await time.until(() => cluster.ring.change === undefined, 120_000, 100);
    }
    assert.deepEqual(cluster.ring.nodes, [
      'replica0',
      'replica1',
      'replica2',
      'replica5',
      'replica6',
    ]);
    for (const key of keys) assert.equal(await cluster.get('replica6', key), `value of ${key}`);
  });
});
