import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { ReturningWatcher } from '../../../support/workloads/returning-watcher.ts';

const key = 's'.charCodeAt(0);

/** Sees a key with a TTL, disconnects, and resumes at a node after some minutes. */
async function resumeAfter(minutes: number, node: string): Promise<ReturningWatcher> {
  const cluster = await SimulatedCluster.start({ isDurable: true });
  const { time } = cluster;
  const watcher = new ReturningWatcher('s');
  await cluster.putFor(30_000, 'replica0', key, 'lease');
  await time.advance(100);
  await time.settle(watcher.catchUp(cluster.engine('replica0')));
  assert.equal(watcher.values.get('s'), 'lease');
  await time.advance(15_000);
  time.skip(minutes * 60_000, 2_000);
  await time.advance(70_000);
  await time.settle(watcher.catchUp(cluster.engine(node)));
  return watcher;
}

describe('a watch that resumes after a key has expired', () => {
  it('reports the expiry while the record exists', async () => {
    const { values, restarts } = await resumeAfter(5, 'replica1');
    assert.deepEqual({ keys: values.size, restarts }, { keys: 0, restarts: 0 });
  });

  it('restarts once GC has removed the record', async () => {
    for (const node of ['replica0', 'replica1']) {
      const { values, restarts } = await resumeAfter(15, node);
      assert.deepEqual({ keys: values.size, restarts }, { keys: 0, restarts: 1 }, node);
    }
  });
});
