/**
 * A node that skips ring epochs reconnects to some peers, which fails their requests in flight. An
 * ordinary ring change must not cause that.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { textValue } from '../../../support/simulated-cluster.ts';
import { AdvisedOperator } from '../../simulator/advised-operator.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

it('no get or put fails while a ring goes from 1 to 2, 3, 4, 3 and 2 nodes', async () => {
  const cluster = new OperatedCluster({ nodes: 1 });
  const { network, random, time } = cluster;
  network.delayMs = (...ends) => (ends.includes('replica1') ? 20 : 1);
  await time.settle(cluster.boot('replica0'));
  const operator = new AdvisedOperator(cluster, random);
  for (let added = 0; added < 3; added++) await operator.startNewNode();
  const failures: string[] = [];
  const loaded = new Set(cluster.names);
  const load = async (node: string) => {
    while (loaded.has(node)) {
      const key = random.below(256);
      await Promise.all([
        cluster.startWrite(node, key, textValue('x'), 'ALL', 2_000),
        cluster.startRead(node, key, 'QUORUM', 2_000),
      ]).catch((error: unknown) => failures.push(`${node}: ${error}`));
      await new Promise<void>((resolve) => time.at(time.nowMs + 50, resolve));
    }
  };
  const loads = cluster.names.map(load);
  for (const node of cluster.names.slice(1))
    await operator.changeRing('replica0', 'join', { node });
  for (const node of ['replica3', 'replica2']) {
    loaded.delete(node);
    await operator.changeRing('replica0', 'leave', { node });
    cluster.retire(node);
  }
  loaded.clear();
  await time.settle(Promise.all(loads));
  assert.deepEqual(failures, []);
});
