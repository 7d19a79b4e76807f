/** Reads of large values, whose memory the node cannot know when it admits them. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { defaultCapacity } from '../../../../src/base/capacity-limits.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

it('refuses the excess of a burst of gets that the local replica answers at once', async () => {
  const capacity = { ...defaultCapacity, readBytesInFlightMax: 250_000 };
  const cluster = await SimulatedCluster.start({ nodes: 3, capacity });
  await cluster.put('replica0', 1, 'x'.repeat(100_000), 'ALL');
  const get = () =>
    cluster.startRead('replica0', 1, 'ONE', 2_000).then(
      () => 'read',
      ({ code }) => code,
    );
  for (let burst = 0; burst < 2; burst++) {
    const outcomes = await cluster.time.settle(Promise.all(Array.from({ length: 5 }, get)));
    assert.deepEqual(outcomes, ['read', 'read', 'read', 'OVERLOADED', 'OVERLOADED']);
  }
});

it('reads no further page for a cancelled list among many', async () => {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  for (const key of [1, 2, 3]) await cluster.put('replica0', key, 'x'.repeat(600_000), 'ALL');
  const { coordinator } = cluster.engine('replica0').parts;
  const query = {
    range: everything,
    isKeysOnly: false,
    isReverse: false,
    level: 'QUORUM',
  } as const;
  const cancels: (() => void)[] = [];
  const lists = Array.from({ length: 20 }, () =>
    coordinator
      .list({ ...query, limit: undefined }, (cancel) => cancels.push(cancel))
      [Symbol.asyncIterator](),
  );
  const [first] = await cluster.time.settle(Promise.all(lists.map((list) => list.next())));
  assert.ok(first?.value.length < 3, 'the first page is not the last');
  for (const cancel of cancels) cancel();
  const cancelledAtMs = cluster.time.nowMs;
  const ends = await cluster.time.settle(Promise.all(lists.map((list) => list.next())));
  assert.ok(ends.every(({ done }) => done));
  assert.equal(cluster.time.nowMs, cancelledAtMs);
});
