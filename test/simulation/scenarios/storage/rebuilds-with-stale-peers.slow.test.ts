/** A wiped node starts with the cluster's first ring, and at first reaches only former replicas. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ring } from '../../../../src/model/ring.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { declareLost } from '../../../support/cluster/declare-lost.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const key = 10;
const options = { isDurable: true, tombstoneAgeMs: 31_000 };

/** Cuts every link between the given nodes and the others. */
function partition(cluster: SimulatedCluster, nodes: readonly string[]): void {
  for (const other of cluster.names.filter((name) => !nodes.includes(name))) {
    for (const node of nodes) {
      cluster.network.cut(node, other);
      cluster.network.cut(other, node);
    }
  }
}

/** Waits for the ring change, then deletes the key and waits until its tombstone is collected. */
async function deleteAndCollect(cluster: SimulatedCluster, by: string): Promise<void> {
  await cluster.time.until(() => cluster.ring.change === undefined, 120_000, 100);
  await cluster.time.advance(3_000);
  await cluster.delete(by, key, 'ALL');
  const isCollected = (node: string) =>
    cluster.engine(node).parts.storage.get(Uint8Array.of(key)) === undefined;
  await cluster.time.until(
    () => cluster.ring.placeOf(key).replicas.every(isCollected),
    300_000,
    1_000,
  );
}

/** Wipes a node and starts it on the side of the stale nodes, for longer than a rebuild waits. */
async function rebuildBeside(cluster: SimulatedCluster, node: string, stale: readonly string[]) {
  for (const each of stale) assert.equal(cluster.held(each, key), 'deleted');
  cluster.kill(node);
  cluster.wipe(node);
  cluster.network.heal();
  partition(cluster, [node, ...stale]);
  void cluster.boot(node);
  await cluster.time.advance(40_000);
}

/** A cluster that has declared replica1 lost, and then deleted a key that replica1 still holds. */
async function withFormerReplica(nodes: number, replicationFactor = 3): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ ...options, nodes, replicationFactor });
  await cluster.put('replica0', key, 'deleted', 'ALL');
  partition(cluster, ['replica1']);
  await cluster.time.advance(5_000);
  await declareLost(cluster, { coordinator: 'replica2', lost: 'replica1', heir: 'replica2' });
  await deleteAndCollect(cluster, 'replica2');
  return cluster;
}

async function assertStaysDeleted(cluster: SimulatedCluster, node: string): Promise<void> {
  cluster.network.heal();
  const { rebuild } = cluster.engine(node).parts;
  await cluster.time.until(() => rebuild?.status().isOver === true, 60_000, 100);
  await cluster.time.advance(3_000);
  assert.equal(await cluster.get(node, key, 'ALL'), undefined);
}

describe('a rebuilding node with an unconfirmed ring', () => {
  it('copies no deleted key from a replica that was declared lost', async () => {
    const cluster = await withFormerReplica(5);
    await rebuildBeside(cluster, 'replica0', ['replica1']);
    // Repair streams independently of the rebuild.
    const { streamer } = cluster.engine('replica0').parts;
    await cluster.time.settle(streamer.copyFrom('replica1', TokenSet.of([key])));
    await assertStaysDeleted(cluster, 'replica0');
  });

  it('takes no other rebuilding node as a witness of the ring', async () => {
    const cluster = await withFormerReplica(6, 5);
    const wiped = ['replica0', 'replica2', 'replica3', 'replica4'];
    for (const node of wiped) {
      cluster.kill(node);
      cluster.wipe(node);
    }
    cluster.network.heal();
    partition(cluster, ['replica5']);
    for (const node of wiped) void cluster.boot(node);
    await cluster.time.advance(40_000);
    assert.equal(cluster.held('replica1', key), 'deleted');
    assert.ok(cluster.engine('replica0').parts.links.isLive('replica1'));
    assert.equal(cluster.held('replica0', key), undefined);
  });

  for (const replicationFactor of [1, 2]) {
    it(`finishes beside another although most token owners are wiped, at factor ${replicationFactor}`, async () => {
      const zones = replicationFactor === 2 && { zones: ['a', 'a', 'b'] };
      const settings = { ...options, nodes: 3, replicationFactor, ...zones };
      const cluster = await SimulatedCluster.start(settings);
      await cluster.put('replica0', key, 'kept', 'ALL');
      const wiped = ['replica0', 'replica1'];
      for (const node of wiped) {
        cluster.kill(node);
        cluster.wipe(node);
      }
      await cluster.time.settle(Promise.all(wiped.map((node) => cluster.boot(node))));
      const isOver = (node: string) => cluster.engine(node).parts.rebuild?.status().isOver === true;
      await cluster.time.until(() => wiped.every(isOver), 60_000, 100);
      assert.equal(cluster.held('replica0', key), replicationFactor === 2 ? 'kept' : undefined);
    });
  }

  it('does not bootstrap from old replicas that missed the end of a ring change', async () => {
    const cluster = await SimulatedCluster.start({ ...options, nodes: 7, replicationFactor: 4 });
    const { time } = cluster;
    const assign = (owners: Readonly<Record<number, number>>) => (ring: Ring) =>
      ring.owners.map((owner, token) => (token in owners ? `replica${owners[token]}` : owner));
    await time.settle(
      cluster.changeRing('replica0', assign({ 7: 1, 8: 2, 9: 3, 10: 1, 11: 2, 12: 4 })),
    );
    await time.until(() => cluster.isRingSettled(), 120_000, 100);
    await cluster.put('replica0', key, 'deleted', 'ALL');
    await time.settle(cluster.changeRing('replica0', assign({ 10: 5, 11: 6 })));
    const hasStreamed = (node: string) => {
      const { bootstrap, ring } = cluster.engine(node).parts;
      const left = ring.current.tokensHeld(node).without(bootstrap.bootstrappedTokens());
      return ring.current.holds(node, key) && left.isEmpty;
    };
    await time.until(() => ['replica5', 'replica6'].every(hasStreamed), 60_000, 1);
    const stale = ['replica1', 'replica2'];
    partition(cluster, stale);
    await deleteAndCollect(cluster, 'replica5');
    await rebuildBeside(cluster, 'replica4', stale);
    // The closed timestamps of the former replicas are too low to keep the deleted key out.
    assert.ok(cluster.engine('replica4').parts.bootstrap.hasBlockedTokens);
    await assertStaysDeleted(cluster, 'replica4');
  });
});

describe('a rebuilding node with a confirmed ring', () => {
  it('does not finish from one of three replicas if another loses its disk', async () => {
    const cluster = await SimulatedCluster.start({ ...options, nodes: 3 });
    await cluster.put('replica0', key, 'kept', 'ALL');
    await cluster.loseDisk('replica0');
    await cluster.time.advance(3_000);
    await cluster.loseDisk('replica1');
    await cluster.time.advance(45_000);
    const { sourcesDone, isOver } = cluster.engine('replica0').parts.rebuild?.status() ?? {};
    assert.deepEqual({ sourcesDone, isOver }, { sourcesDone: 1, isOver: false });
  });
});
