/** Only an in-memory cluster may replace another under its ZooKeeper root, and only an in-memory one. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const all = ['replica0', 'replica1', 'replica2'];
type Kind = 'durable' | 'in-memory';

/** Starts a new cluster, and waits beyond the startup window. */
async function start(kind: Kind, beside?: SimulatedCluster, nodes = all) {
  const place = beside ? { beside, seed: testSeed + 1 } : { hasZookeeper: true };
  const isDurable = kind === 'durable';
  const cluster = new SimulatedCluster({ nodes: 3, clusterId: '', isDurable, ...place });
  for (const node of nodes) void cluster.boot(node);
  await cluster.time.advance(20_000);
  const joined = () => nodes.filter((node) => cluster.engine(node).parts.links.isJoined);
  return { cluster, joined };
}

/** A stopped cluster, whose nodes may have had to recreate their root. */
async function stopped(kind: Kind, losesData: boolean): Promise<SimulatedCluster> {
  const { cluster, joined } = await start(kind);
  assert.deepEqual(joined(), all);
  if (losesData) cluster.zookeeper?.wipe();
  await cluster.time.until(() => cluster.zookeeper?.hasCluster === true, 30_000, 1_000);
  await cluster.time.advance(1_000);
  for (const node of all) cluster.kill(node);
  return cluster;
}

for (const losesData of [false, true]) {
  describe(`the root of a stopped cluster${losesData ? ', after ZooKeeper has lost its data' : ''}`, () => {
    it('passes from an in-memory cluster to the next', async () => {
      const { cluster, joined } = await start('in-memory', await stopped('in-memory', losesData));
      assert.deepEqual(joined(), all);
      await cluster.put('replica0', 7, 'new', 'ALL');
    });

    for (const [owner, other] of [
      ['durable', 'in-memory'],
      ['durable', 'durable'],
      ['in-memory', 'durable'],
    ] as const) {
      it(`does not pass from ${owner} nodes to other ${other} nodes`, async () => {
        const { cluster, joined } = await start(other, await stopped(owner, losesData));
        assert.deepEqual(joined(), []);
        assert.match(cluster.engine('replica0').parts.links.warnings().join(), /another root/);
      });
    }

    it('does not pass from durable nodes to a partly started in-memory cluster', async () => {
      const owner = await stopped('durable', losesData);
      const { joined } = await start('in-memory', owner, ['replica0', 'replica1']);
      assert.deepEqual(joined(), []);
    });
  });
}

it('the root of a running in-memory cluster does not pass to one that waits for it to stop', async () => {
  const { cluster } = await start('in-memory');
  const { joined } = await start('in-memory', cluster);
  for (const node of all) cluster.kill(node);
  await cluster.time.advance(20_000);
  assert.deepEqual(joined(), []);
});
