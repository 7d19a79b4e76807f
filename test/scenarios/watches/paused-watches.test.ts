import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything } from '../../../src/model/key-range.ts';
import { assertOwned } from '../../support/runtime/retained-bytes.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';

describe('paused watches', () => {
  it('share one copy of each change, which owns the bytes of its key and value', async () => {
    const cluster = await SimulatedCluster.start();
    const { time } = cluster;
    const query = { range: everything, includesCurrent: false, position: undefined };
    const { watches } = cluster.engine('replica0').parts;
    const paused = [0, 1].map(() => watches.watch(query)[Symbol.asyncIterator]());
    const next = () => time.settle(Promise.all(paused.map((watch) => watch.next())));
    await next();
    // The node is a replica of only some of these keys. Values with a TTL need a QUORUM read.
    for (const key of [0, 64, 128, 192]) {
      await cluster.put('replica1', key, 'lasting');
      await cluster.putFor(60_000, 'replica1', key + 1, 'expiring');
    }
    await cluster.delete('replica1', 2);
    await time.advance(500);
    const [first = [], second = []] = (await next()).map((result) =>
      result.done ? [] : result.value.changes,
    );
    assert.equal(first.length, 9);
    for (const [index, change] of first.entries()) {
      assert.equal(second[index], change);
      assertOwned(change.key, 'a key');
      if (change.record?.value) assertOwned(change.record.value.bytes, 'a value');
    }
  });
});
