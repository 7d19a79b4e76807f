import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { anyKind } from '../../../../src/client/keys/codec.ts';
import { encodedJsonBytesMax } from '../../../../src/wire/json/value-size.ts';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';

const large = 'x'.repeat(64 * 1024);
const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

describe('a backlog of large writes', () => {
  it('stays ahead of later calls', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    await cluster.time.settle(Promise.all([client.put(1, large), client.put(1, 'small')]));
    assert.equal(await cluster.time.settle(client.get(1)), 'small');
  });

  it('is split so that the largest JSON value still fits in its message', async () => {
    const cluster = new FakeCluster(['a']);
    const { calls } = await cluster.connect();
    const init = { codec: anyKind, prefix: '', consistency: 'QUORUM', timeoutMs: 2_000 } as const;
    const client = new ClientKeyView(calls, init);
    const digits = Array(Math.floor(encodedJsonBytesMax / 11) - 1).fill(1);
    await cluster.time.settle(Promise.all([client.put(1, large.repeat(3)), client.put(2, digits)]));
    assert.deepEqual(
      cluster.node('a').messages.map(({ length }) => length),
      [1, 1],
    );
  });

  it('is split before text that is three times as long in UTF-8', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    await cluster.time.settle(
      Promise.all([client.put(1, large), client.put(2, '漢'.repeat(300_000))]),
    );
    assert.equal(cluster.node('a').messages.length, 2);
  });

  it('moves to another node if its node fails', async () => {
    const cluster = new FakeCluster(['a', 'b']);
    const client = await cluster.connect();
    const node = cluster.node('a');
    node.takesMore = false;
    const puts = Promise.all(times(20, (key) => client.put(key, large)));
    await cluster.time.advance(5);
    assert.equal(node.messages.length, 1);
    assert.ok(node.calls.length < 5);
    node.kill();
    await cluster.time.settle(puts);
    assert.equal(cluster.writes.length, 20);
  });
});

describe('a new client that waits for the other nodes', () => {
  /** Connects through the first node, and returns how long the client waited for the rest. */
  async function connect(cluster: FakeCluster, coordinator?: string) {
    const calls = cluster.calls({ coordinator });
    await cluster.time.settle(calls.connect(5_000));
    const startMs = cluster.host.monotonicMs();
    await cluster.time.settle(calls.awaitOtherNodes(250));
    return { client: cluster.view(calls), waitedMs: cluster.host.monotonicMs() - startMs };
  }

  it('spreads its first burst over them', async () => {
    const cluster = new FakeCluster(['a', 'b', 'c']);
    const { client, waitedMs } = await connect(cluster);
    assert.ok(waitedMs < 50, `waited ${waitedMs} ms`);
    await cluster.time.settle(Promise.all(times(90, (key) => client.put(key, large))));
    for (const { name, calls } of cluster.nodes.values()) {
      assert.ok(calls.length >= 20, `${name} has ${calls.length} calls`);
    }
  });

  it('stops waiting for a frozen node, and does not wait if it has a coordinator', async () => {
    const cluster = new FakeCluster(['a', 'b', 'c']);
    cluster.node('c').freeze();
    const { waitedMs } = await connect(cluster);
    assert.ok(waitedMs >= 250 && waitedMs < 300, `waited ${waitedMs} ms`);
    assert.ok((await connect(cluster, 'a')).waitedMs < 50);
  });
});
