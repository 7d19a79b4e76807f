/** Reads of large values, whose memory the node cannot know when it admits them. */

import assert from 'node:assert/strict';
import { it } from 'node:test';
import { defaultCapacity } from '../../../../src/base/capacity-limits.ts';
import { everything } from '../../../../src/model/key-range.ts';
import type { ReadRequest } from '../../../../src/model/request.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

it('answers a whole burst of local reads, of which the node holds only a window at a time', async (context) => {
  const capacity = { ...defaultCapacity, pipelineBytesMax: 500_000, readBytesInFlightMax: 500_000 };
  const cluster = await SimulatedCluster.start({ nodes: 3, capacity });
  const client = await cluster.time.settle(connectClient(cluster, { coordinator: 'replica0' }));
  const value = 'x'.repeat(100_000);
  await cluster.time.settle(client.put(1, value, { consistency: 'ALL' }));
  const getMany = (key: number) =>
    cluster.time.settle(client.getMany(Array(100).fill(key), { consistency: 'ONE' }));
  // Small responses make the pipeline expect more of them.
  await getMany(2);
  const { coordinator } = cluster.engine('replica0').parts;
  const get = coordinator.get.bind(coordinator);
  let [held, heldMax] = [0, 0];
  context.mock.method(coordinator, 'get', (request: ReadRequest) => {
    heldMax = Math.max(heldMax, ++held);
    return get(request).finally(() => held--);
  });
  assert.ok((await getMany(1)).every((read) => read === value));
  assert.equal(heldMax, 5);
});

for (const [method, creation] of [
  ['writeIf', {}],
  ['writeIf', { ifAbsent: true }],
  ['expire', {}],
] as const) {
  const values = 'ifAbsent' in creation ? 'values with cached ballots' : 'values';
  it(`answers a whole burst of ${method} calls that read large local ${values}, a window at a time`, async (context) => {
    const capacity = {
      ...defaultCapacity,
      pipelineBytesMax: 500_000,
      readBytesInFlightMax: 500_000,
    };
    const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1, capacity });
    const client = await cluster.time.settle(connectClient(cluster, { timeoutMs: 20_000 }));
    const keys = Array.from({ length: 30 }, (_, index) => index);
    for (const key of keys)
      await cluster.time.settle(
        client.put(key, 'x'.repeat(100_000), creation as { ifAbsent: true }),
      );
    // Small responses make the pipeline expect more of them.
    await cluster.time.settle(client.getMany(Array(100).fill(200)));
    const { coordinator } = cluster.engine('replica0').parts;
    const call = coordinator[method].bind(coordinator);
    let [held, heldMax] = [0, 0];
    context.mock.method(coordinator, method, (request: never) => {
      heldMax = Math.max(heldMax, ++held);
      return call(request).finally(() => held--);
    });
    const succeeds = async (key: number) =>
      method === 'expire'
        ? client.expire(key, 60_000)
        : !(await client.put(key, 'y', { ifAbsent: true })).applied;
    assert.ok((await cluster.time.settle(Promise.all(keys.map(succeeds)))).every(Boolean));
    assert.ok(heldMax <= 7, `${heldMax} of ${keys.length} calls ran at once`);
  });
}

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
