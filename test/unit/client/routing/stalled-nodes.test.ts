import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';

/** Lets each node hold a read and then fail it. @returns how many later reads these nodes get. */
async function readsAfterStall(names: readonly string[]): Promise<number> {
  const cluster = new FakeCluster(['a', 'b', 'c']);
  const { time } = cluster;
  const client = await cluster.connect({ isHedging: false });
  const nodes = names.map((name) => cluster.node(name));
  for (const node of nodes)
    Object.assign(node, { latencyMs: 300, plans: [new QuorateError('READ_TIMEOUT')] });
  const read = () =>
    time.settle(Promise.all(Array.from({ length: 30 }, (_, key) => client.get(key))));
  await read();
  for (const node of nodes) node.latencyMs = 1;
  // By now the scores of the nodes have forgotten the failure.
  await time.advance(20_000);
  for (const node of nodes) node.messages.length = 0;
  await read();
  return nodes.flatMap(({ calls }) => calls).length;
}

describe('a node that held a call and then failed it', () => {
  it('gets no reads although it responds quickly again', async () => {
    assert.equal(await readsAfterStall(['a']), 0);
  });

  it('is not avoided if another node has stalled too', async () => {
    assert.ok((await readsAfterStall(['a', 'b'])) > 0);
  });
});
