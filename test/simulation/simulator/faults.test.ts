import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { Faults } from './faults.ts';
import { statusProblems } from './status-checks.ts';

const node = 'replica0';

describe('a pending I/O error', () => {
  for (const file of ['tables', 'state'] as const) {
    it(`in the ${file} is cancelled when the faults end`, async () => {
      for (const isEnded of [false, true]) {
        const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
        cluster.disk(node).fileSystem.fail(file, 1);
        if (isEnded) new Faults(cluster, []).end();
        cluster.startWrite(node, 7, undefined, 'ALL', 2_000).catch(() => undefined);
        await cluster.time.advance(2_000);
        assert.equal(cluster.isUp(node), isEnded);
      }
    });
  }

  it('may stop a broken node during the check of its status', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    cluster.disk(node).fileSystem.fail('tables', 1);
    assert.deepEqual(await cluster.time.settle(statusProblems(cluster, node, true)), []);
    assert.equal(cluster.isUp(node), false);
  });
});
