/** The typed client reads the first page of a list on its pipeline, and opens a stream only for the rest. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { json } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

async function start(count: number, value = 'v') {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const { time } = cluster;
  const counts = { streams: 0 };
  class Counting extends SimulatedConnection {
    override list(...args: Parameters<SimulatedConnection['list']>) {
      counts.streams++;
      return super.list(...args);
    }
  }
  const open = (node: string) => new Counting(cluster, node);
  const client = await time.settle(connectClient(cluster, {}, new SimulatedHost(time), open));
  const keys = Array.from({ length: count }, (_, index) => `k${String(index).padStart(2, '0')}`);
  await time.settle(client.putMany(keys.map((key) => [key, value])));
  await time.advance(500);
  const list = async (range: { limit?: number; reverse?: boolean } = {}, signal?: AbortSignal) =>
    (await Array.fromAsync(client.list({ prefix: 'k', ...range }, { signal }))).map(
      ({ key }) => key,
    );
  return { cluster, time, client, counts, keys, list };
}

describe('a list of the typed client', () => {
  it('opens no stream if it is short or empty', async () => {
    for (const count of [0, 10]) {
      const { time, counts, keys, list } = await start(count);
      assert.deepEqual(await time.settle(list()), keys);
      assert.deepEqual(
        await time.settle(list({ limit: 3, reverse: true })),
        keys.toReversed().slice(0, 3),
      );
      assert.equal(counts.streams, 0);
    }
  });

  it('continues in one stream after its first page, in either direction and up to its limit', async () => {
    const { time, counts, keys, list } = await start(20, 'v'.repeat(100_000));
    assert.deepEqual(await time.settle(list()), keys);
    assert.equal(counts.streams, 1);
    assert.deepEqual(await time.settle(list({ reverse: true })), keys.toReversed());
    for (const limit of [1, 3, 4, 15])
      assert.deepEqual(await time.settle(list({ limit })), keys.slice(0, limit));
  });

  it('uses streams for most of a large burst', async () => {
    const { time, counts, keys, list } = await start(10);
    const lists = await time.settle(Promise.all(Array.from({ length: 300 }, () => list())));
    for (const listed of lists) assert.deepEqual(listed, keys);
    assert.equal(counts.streams, 300 - 3 * 32);
  });

  it('uses a stream for a request that could fail the others on the pipeline', async () => {
    const { time, client, counts } = await start(1);
    await time.settle(
      Promise.allSettled([Array.fromAsync(client.list({ prefix: 'k'.repeat(100_000) }))]),
    );
    assert.equal(counts.streams, 1);
  });

  it('keeps using the pipeline after many lists were aborted', async () => {
    const { cluster, time, counts, keys, list } = await start(10);
    await time.settle(Promise.all(Array.from({ length: 20 }, () => list())));
    for (const node of cluster.names) cluster.host(node).pause();
    for (let count = 0; count < 150; count++) {
      const controller = new AbortController();
      time.at(time.nowMs + 0.1, () => controller.abort());
      await assert.rejects(time.settle(list({}, controller.signal)), { code: 'CANCELLED' });
    }
    for (const node of cluster.names) cluster.host(node).resume();
    assert.deepEqual(await time.settle(list()), keys);
    assert.equal(counts.streams, 0);
  });

  it('does not count omitted values towards its limit', async () => {
    const { time, client } = await start(3, 'no JSON');
    await time.settle(
      client.putMany([
        ['k10', 1],
        ['k11', 2],
        ['k12', 3],
      ]),
    );
    const view = client.view(json<number>(), { onInvalidValue: () => undefined });
    const listed = await time.settle(Array.fromAsync(view.list({ prefix: 'k', limit: 2 })));
    assert.deepEqual(
      listed.map(({ value }) => value),
      [1, 2],
    );
  });

  for (const fault of ['killed', 'frozen'] as const) {
    it(`moves to another node if its node is ${fault}`, async () => {
      const { cluster, time, counts, keys, list } = await start(10);
      const lists = Array.from({ length: 20 }, () => list());
      if (fault === 'killed') cluster.kill('replica0');
      else cluster.host('replica0').pause();
      for (const listed of await time.settle(Promise.all(lists), 2_000))
        assert.deepEqual(listed, keys);
      assert.equal(counts.streams, 0);
    });
  }

  it('does not delay other calls while many wait for a frozen replica', async () => {
    const { cluster, time, client } = await start(10);
    cluster.host('replica0').pause();
    const options = { consistency: 'ALL' } as const;
    const lists = Promise.allSettled(
      Array.from({ length: 300 }, (_, limit) =>
        Array.fromAsync(client.list({ limit: limit + 1 }, options)),
      ),
    );
    await time.advance(1_000);
    await time.settle(client.put('a', 1), 50);
    cluster.host('replica0').resume();
    await time.settle(lists);
  });

  it('reports an outage without trying a stream', async () => {
    const { cluster, time, counts, list } = await start(10);
    for (const node of ['replica0', 'replica1']) cluster.kill(node);
    await assert.rejects(time.settle(list(), 3_500), { code: 'NOT_ENOUGH_REPLICAS' });
    assert.equal(counts.streams, 0);
  });

  it('ends at once if its signal is aborted while no node responds', async () => {
    const { cluster, time, list } = await start(10);
    for (const node of cluster.names) cluster.host(node).pause();
    const controller = new AbortController();
    time.at(time.nowMs + 50, () => controller.abort());
    await assert.rejects(time.settle(list({}, controller.signal), 51), { code: 'CANCELLED' });
  });
});
