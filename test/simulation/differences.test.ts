import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster, textValue } from '../support/simulated-cluster.ts';
import { endsWithOrphan } from './differences.ts';

describe('a put that a slow disk stores after its coordinator has crashed', () => {
  async function isOrphanWith(stalled: readonly string[]): Promise<boolean> {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, isAudited: true });
    const disks = stalled.map((node) => cluster.disk(node).fileSystem);
    await cluster.put('replica0', 7, 'first', 'ALL');
    for (const disk of disks) disk.stall();
    const key = Uint8Array.of(7);
    const request = { key, value: textValue('second'), timeoutMs: 1_000, isExplained: false };
    void cluster.engine('replica0').parts.coordinator.write({ ...request, level: 'ALL' });
    await cluster.time.advance(100);
    cluster.kill('replica0');
    for (const disk of disks) disk.resume();
    await cluster.time.until(() => cluster.held('replica1', 7) === 'second');
    return endsWithOrphan(cluster, key);
  }

  it('may stay on a minority if no replica had stored it', async () => {
    assert.equal(await isOrphanWith(['replica0', 'replica1', 'replica2']), true);
  });

  it('must be repaired if another replica had stored it', async () => {
    assert.equal(await isOrphanWith(['replica1']), false);
  });
});
