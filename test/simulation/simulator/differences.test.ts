import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { endsWithOrphan } from './differences.ts';

const key = Uint8Array.of(7);
const request = { key, level: 'QUORUM', timeoutMs: 5_000, isExplained: false } as const;

async function start(nodes: number): Promise<SimulatedCluster> {
  const options = { nodes, replicationFactor: nodes, isDurable: true, isAudited: true };
  const cluster = await SimulatedCluster.start(options);
  await cluster.put('replica0', 7, '1', 'ALL');
  return cluster;
}

describe('a put that a slow disk stores after its coordinator has crashed', () => {
  async function isOrphanWith(stalled: readonly string[], restarts: boolean): Promise<boolean> {
    const cluster = await start(3);
    for (const node of stalled) cluster.disk(node).fileSystem.stall();
    void cluster.engine('replica0').parts.coordinator.write({ ...request, value: textValue('2') });
    await cluster.time.advance(100);
    cluster.kill('replica0');
    cluster.disk('replica0').fileSystem.resume();
    if (restarts) await cluster.time.settle(cluster.boot('replica0'));
    for (const node of stalled) cluster.disk(node).fileSystem.resume();
    await cluster.time.until(() => cluster.held('replica1', 7) === '2');
    return endsWithOrphan(cluster, key);
  }
  const everyNode = ['replica0', 'replica1', 'replica2'];

  it('may stay on a minority if the coordinator restarts before any replica stores it', async () => {
    assert.equal(await isOrphanWith(everyNode, true), true);
  });

  it('must be repaired if it is stored before the restart', async () => {
    assert.equal(await isOrphanWith(everyNode, false), false);
    assert.equal(await isOrphanWith(['replica1'], true), false);
  });
});

describe('a put that every disk stores after its deadline', () => {
  async function putLate(cluster: SimulatedCluster): Promise<void> {
    const disks = cluster.names.map((node) => cluster.disk(node).fileSystem);
    for (const disk of disks) disk.stall();
    const { coordinator } = cluster.engine('replica0').parts;
    const put = coordinator.write({ ...request, timeoutMs: 100, value: textValue('2') });
    await assert.rejects(cluster.time.settle(put), { mayHaveApplied: true });
    await cluster.time.advance(100);
    for (const disk of disks) disk.resume();
    await cluster.time.until(() => cluster.held('replica1', 7) === '2');
  }

  it('may stay on a minority', async () => {
    const cluster = await start(3);
    await putLate(cluster);
    assert.equal(endsWithOrphan(cluster, key), true);
  });

  it('does not excuse a replica that lacks an earlier acknowledged put', async () => {
    const cluster = await start(3);
    cluster.network.isolate('replica2');
    await cluster.put('replica0', 7, 'acknowledged');
    await putLate(cluster);
    assert.equal(endsWithOrphan(cluster, key), false);
  });
});

describe('a conditional write whose version names a crashed node', () => {
  it('must be repaired', async () => {
    const cluster = await start(5);
    cluster.kill('replica0');
    const { coordinator } = cluster.engine('replica1').parts;
    await cluster.time.settle(coordinator.writeIf({ ...request, change: { kind: 'add', by: 1n } }));
    await cluster.time.advance(100);
    assert.equal(endsWithOrphan(cluster, key), false);
  });
});
