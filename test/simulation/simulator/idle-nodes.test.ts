import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { idleProblems } from './idle-nodes.ts';

describe('the check for idle nodes', () => {
  it('passes after requests, and finds bytes that a disk queue keeps counting', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 1 });
    await cluster.put('replica0', 7, 'x');
    assert.deepEqual(await idleProblems(cluster), []);
    cluster.diskQueue('replica0').retain(1);
    assert.match((await idleProblems(cluster)).join(), /counts writes in its disk queue/);
  });

  it('finds a request that never ends', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 1 });
    const { coordinator } = cluster.engine('replica0').parts;
    void coordinator.writeBatch({ bytes: 1, timeoutMs: 1 }, () => new Promise(() => undefined));
    assert.match((await idleProblems(cluster)).join(), /counts requests or writes/);
  });
});
