import assert from 'node:assert/strict';
import { it } from 'node:test';
import { testSeed } from '../../../support/seed.ts';
import { takeSnapshots } from '../../simulator/backups.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';
import { placeSnapshots } from '../../simulator/restores.ts';

const bootAll = (cluster: OperatedCluster) =>
  cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));

for (const missing of [undefined, 'replica0']) {
  it(`a restore from ${missing ? 'two' : 'three'} snapshots gets its root only once that is deleted as advised`, async () => {
    const original = new OperatedCluster({ nodes: 3, hasZookeeper: true });
    const { names, time, zookeeper = assert.fail() } = original;
    await bootAll(original);
    await original.put('replica0', 7, 'kept', 'ALL');
    const snapshots = (await time.settle(takeSnapshots(original))) ?? assert.fail();
    const restored = new OperatedCluster({ nodes: 3, seed: testSeed + 1, beside: original });
    placeSnapshots(restored, { addresses: original.ring.addresses, snapshots }, missing);
    for (const node of names) original.kill(node);
    await time.advance(20_000);
    for (const node of names) restored.boot(node).catch(() => restored.kill(node, 'cached'));
    await time.advance(20_000);
    assert.deepEqual(restored.registered, []);
    const advice =
      /stop its nodes and delete the root with zkCli.sh -server \S+ deleteall (\S+) -b 1$/;
    const [, root = ''] = advice.exec(restored.exitMessages.get('replica0') ?? '') ?? assert.fail();
    zookeeper.deleteAll(root);
    const stopped = names.filter((node) => !restored.isUp(node));
    await time.settle(Promise.all(stopped.map((node) => restored.boot(node))));
    await time.until(() => restored.registered.length === names.length, 20_000, 100);
    assert.equal(await restored.get('replica1', 7), 'kept');
  });
}

it('a root that is deleted while the original runs returns to the original', async () => {
  const original = new OperatedCluster({ nodes: 3, hasZookeeper: true });
  const { names, time, zookeeper, zookeeperRoot } = original;
  await bootAll(original);
  zookeeper?.deleteAll(zookeeperRoot);
  await time.until(() => original.registered.length === names.length, 20_000, 100);
  assert.equal(zookeeper?.hasCluster, true);
});

it('a restore without the first snapshot or ZooKeeper is refused, and then registers under a new root', async () => {
  const original = new OperatedCluster({ nodes: 3, hasZookeeper: true });
  const { names, time } = original;
  await bootAll(original);
  await original.put('replica0', 7, 'kept', 'ALL');
  const snapshots = (await time.settle(takeSnapshots(original))) ?? assert.fail();
  const restored = new OperatedCluster({ nodes: 3, seed: testSeed + 1, beside: original });
  placeSnapshots(restored, { addresses: original.ring.addresses, snapshots }, 'replica0');
  for (const node of names) original.kill(node);
  const zookeeper = restored.zookeeper ?? assert.fail();
  for (const node of names) zookeeper.serverOf(node).state = 'down';
  await bootAll(restored);
  zookeeper.heal();
  await time.advance(30_000);
  const { warnings } = await time.settle(restored.status('replica1'));
  assert.match(warnings.join(), /use another root/);
  assert.deepEqual(restored.registered, []);
  for (const node of names) restored.kill(node);
  restored.zookeeperRoot = '/restored';
  await bootAll(restored);
  await time.until(() => restored.registered.length === names.length, 10_000, 100);
  assert.equal(await restored.get('replica0', 7), 'kept');
});
