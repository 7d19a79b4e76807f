import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defaultCapacity } from '../../../../src/base/capacity-limits.ts';
import { planJoin, planReplace } from '../../../../src/server/ring/ring-plan.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';

const keys = Array.from({ length: 32 }, (_, index) => index * 8);
const capacity = { ...defaultCapacity, readRepairsInFlightMax: 2, comparedKeysMax: 8 };

/** Three nodes, of which replica2 is partitioned and has missed writes through replica0. */
async function withMissedWrites(options: SimulatedClusterOptions): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, ...options });
  cluster.host('replica2').pause();
  await cluster.time.advance(6_000);
  for (const key of keys) await cluster.put('replica0', key, 'new');
  await cluster.time.advance(3_000);
  return cluster;
}

async function resume(cluster: SimulatedCluster): Promise<void> {
  cluster.host('replica2').resume();
  await cluster.time.advance(5_000);
}

const staleKeys = (cluster: SimulatedCluster) =>
  keys.filter((key) => cluster.held('replica2', key) !== 'new');
const lostBacklogs = (cluster: SimulatedCluster, node: string) =>
  cluster.engine(node).parts.backlog.dirty.lostBacklogs;

describe('read repair', () => {
  for (const level of ['ONE', 'QUORUM'] as const) {
    it(`repairs a burst of reads at ${level} beyond its limits, and status shows the backlog`, async () => {
      const cluster = await withMissedWrites({ mode: 'READ-REPAIR', capacity });
      await resume(cluster);
      assert.deepEqual(staleKeys(cluster), keys);
      const reads = keys.map((key) => cluster.startRead('replica0', key, level, 2_000));
      await cluster.time.settle(Promise.all(reads));
      await cluster.time.advance(600);
      const { state } = summarizeHealth(await cluster.time.settle(statusOf(cluster, 'replica1')));
      assert.match(state, /replica2 (is|are) catching up$/);
      await cluster.time.until(() => cluster.owesNothing(), 30_000, 100);
      assert.deepEqual(staleKeys(cluster), []);
    });
  }

  it('repairs the old replicas of a joint token', async () => {
    const cluster = await withMissedWrites({ mode: 'READ-REPAIR' });
    const { time } = cluster;
    await resume(cluster);
    await time.settle(cluster.join('replica3', 'replica0'));
    cluster.host('replica3').pause();
    await time.settle(cluster.carryOut('replica0', (ring) => planJoin(ring, 'replica3')));
    await time.advance(10_000);
    const joint = keys.filter((key) => cluster.ring.jointTokens.has(key));
    assert.notDeepEqual(joint, []);
    for (const key of joint) await cluster.get('replica0', key, 'ONE');
    await time.advance(1_000);
    for (const key of joint) assert.equal(cluster.held('replica2', key), 'new');
  });
});

describe('the hints of a node', () => {
  for (const mode of ['HINTED-HANDOFF', 'NONE'] as const) {
    it(`that is replaced become dirty marks unless the mode is NONE: ${mode}`, async () => {
      const cluster = await withMissedWrites({ mode });
      const { time } = cluster;
      cluster.kill('replica0');
      await resume(cluster);
      await time.settle(cluster.join('replica3', 'replica1'));
      const planOf = (ring: typeof cluster.ring) => planReplace(ring, 'replica0', 'replica3');
      await time.settle(cluster.carryOut('replica1', planOf, ['replica0']));
      await time.until(() => cluster.isRingSettled(), 120_000, 100);
      await time.until(() => cluster.owesNothing(), 30_000, 100);
      assert.deepEqual(staleKeys(cluster), mode === 'NONE' ? keys : []);
      assert.equal(lostBacklogs(cluster, 'replica1'), mode === 'NONE' ? 0 : 1);
    });
  }

  it('that restarts in memory become dirty marks', async () => {
    const cluster = await withMissedWrites({ mode: 'HINTED-HANDOFF', isDurable: false });
    cluster.kill('replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    await resume(cluster);
    await cluster.time.until(() => cluster.owesNothing(), 30_000, 100);
    assert.deepEqual(staleKeys(cluster), []);
  });

  it('that leaves after handing them off cause no repair', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    await cluster.time.settle(cluster.leave('replica0', 'replica3'));
    await cluster.time.until(() => cluster.isRingSettled(), 120_000, 100);
    for (const node of cluster.ring.nodes) assert.equal(lostBacklogs(cluster, node), 0);
  });
});
