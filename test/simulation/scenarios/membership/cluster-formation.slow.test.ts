import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { unsyncedFates } from '../../../support/disk/simulated-file.ts';
import { isLong } from '../../../support/long-suite.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

/** With this seed, the founder loses its disk while two nodes have not joined. */
const lostFounderSeed = 54;
const variedSeeds = Array.from({ length: isLong ? 60 : 15 }, (_, index) => testSeed + index);
const seeds = new Set([...variedSeeds, lostFounderSeed]);

/** The distinct cluster ids stored on the nodes' disks. */
function identities(cluster: SimulatedCluster): ReadonlySet<string> {
  const ids = cluster.names.map((node) => cluster.disk(node).clusterId);
  return new Set(ids.filter((id) => id !== ''));
}

/**
 * Once the founder's disk is lost, no node can confirm that an empty directory is new. Nodes that
 * have not joined yet then wait, until the operator follows the advice in their status.
 */
async function rebuildWaitingNodes(cluster: SimulatedCluster): Promise<void> {
  const waiting = () => cluster.names.filter((node) => cluster.disk(node).clusterId === '');
  for (const node of waiting().slice(1)) {
    assert.match(cluster.engine(node).parts.links.warnings().join(), /one of them with --rebuild/);
    cluster.kill(node);
    cluster.disk(node).rebuild();
    void cluster.boot(node);
    await cluster.time.advance(5_000);
  }
}

describe('a new cluster', () => {
  it('agrees on one cluster id despite crashes and disk loss during formation', async () => {
    let foundedEarly = 0;
    for (const seed of seeds) {
      const random = new SeededRandom(seed);
      const flushMs = () => 1 + Math.floor(random.fraction() * 40);
      const cluster = new SimulatedCluster({ seed, isDurable: true, clusterId: '', flushMs });
      cluster.network.delayMs = () => 1 + Math.floor(random.fraction() * 30);
      const rest = () => cluster.time.advance(Math.floor(random.fraction() * 300));
      for (const node of cluster.names) {
        void cluster.boot(node);
        await rest();
      }
      let isFounderWiped = false;
      for (let kills = 0; kills < 4; kills++) {
        const victim = cluster.names[Math.floor(random.fraction() * 4)] ?? '';
        cluster.kill(victim, random.pick(unsyncedFates));
        if (identities(cluster).size === 1) foundedEarly++;
        if (random.fraction() < 0.3) {
          cluster.wipe(victim);
          isFounderWiped ||= victim === cluster.names[0];
        }
        await rest();
        void cluster.boot(victim);
        await rest();
      }
      await cluster.time.advance(5_000);
      if (isFounderWiped) await rebuildWaitingNodes(cluster);
      const kept = identities(cluster);
      assert.equal(kept.size, 1, `seed ${seed}: ${[...kept]}`);
      for (const node of cluster.names) {
        const { links } = cluster.engine(node).parts;
        assert.ok(
          cluster.names.every((other) => links.isLive(other)),
          `seed ${seed}: ${node}`,
        );
      }
    }
    assert.ok(foundedEarly > 0 && foundedEarly < 4 * seeds.size, 'some died before, some after it');
  });

  it('serves no requests while a missing node may have an existing cluster id', async () => {
    const cluster = new SimulatedCluster({ clusterId: '' });
    for (const node of cluster.names.slice(1)) void cluster.boot(node);
    await cluster.time.advance(20_000);
    await assert.rejects(cluster.put('replica1', 7, 'early'), { code: 'NOT_ENOUGH_REPLICAS' });
    void cluster.boot('replica0');
    await cluster.time.advance(3_000);
    await cluster.put('replica1', 7, 'served');
  });
});
