/** Cluster pinning and load balancers, in virtual time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { Calls } from '../../../../src/client/routing/calls.ts';
import type { DescribedCluster } from '../../../../src/client/transport/responses.ts';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

describe('a client whose node is replaced', () => {
  const own = { clusterId: 'own', storage: 'lmdb' };
  const other = { clusterId: 'other', storage: 'lmdb' };
  const inMemory = { clusterId: 'transient', storage: 'memory' };
  const withoutId = { clusterId: '', storage: 'lmdb' };
  type Case = [
    name: string,
    option: string | undefined,
    nodes: Partial<DescribedCluster>[],
    isAccepted: boolean,
  ];
  const cases: Case[] = [
    ['rejects another cluster', undefined, [own, other], false],
    ['rejects an in-memory stranger', undefined, [own, inMemory], false],
    ['rejects another cluster name', 'any', [own, { ...own, clusterName: 'staging' }], false],
    ['returns to its own cluster', undefined, [own, other, own], true],
    ['does not pin an in-memory cluster', undefined, [inMemory, other], true],
    ["pins an in-memory cluster with 'first'", 'first', [inMemory, other], false],
    ["follows a recreated cluster with 'any'", 'any', [own, other], true],
    ['rejects a ready node without an ID', undefined, [own, withoutId], false],
    ['accepts only a configured ID', 'own', [own, other], false],
  ];
  for (const [name, clusterId, [first = {}, ...later], isAccepted] of cases) {
    it(name, async () => {
      const cluster = new FakeCluster(['a']);
      const node = cluster.node('a');
      node.description = first;
      const client = await cluster.connect({ clusterId });
      for (const description of later) {
        node.kill();
        node.description = description;
        node.restart();
        await cluster.time.advance(3_000);
      }
      const put = cluster.time.settle(client.put('k', 'v'));
      if (isAccepted) await put;
      else await assert.rejects(put, { message: /another cluster/, mayHaveApplied: false });
      assert.equal(cluster.writes.length, isAccepted ? 1 : 0);
    });
  }
});

it('sends no request to a node before 1.0.0', async () => {
  for (const version of [undefined, '0.2.0', '0.7.0']) {
    const cluster = new FakeCluster(['a']);
    cluster.node('a').description = { nodes: [{ name: 'a', version } as never] };
    await assert.rejects(cluster.connect({}), /runs Quorate 0\..*upgrade the nodes first/);
  }
});

describe('a client behind a TCP load balancer', () => {
  const noQuorum = new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: false });

  /** Connects to node a through a balancer that sends later connections to node b. */
  async function balanced() {
    const cluster = new FakeCluster();
    let backend = cluster.node('a');
    const unreachable = cluster.node('d');
    unreachable.kill();
    const calls = new Calls(
      {
        clock: cluster.host,
        random: new SeededRandom(1),
        seeds: { list: async () => [{ address: 'balancer:1' }] },
        open: (address) => (address === 'balancer:1' ? backend : unreachable).open(),
      },
      { coordinator: undefined, isPipelining: true, isHedging: true },
    );
    await cluster.time.settle(calls.connect(5_000));
    await cluster.time.advance(2_000);
    backend = cluster.node('b');
    return { cluster, client: cluster.view(calls), first: cluster.node('a') };
  }

  it('abandons a node without quorum and lets writes in flight finish', async () => {
    const { cluster, client, first } = await balanced();
    first.latencyMs = 1_000;
    const slow = client.put('slow', '1');
    await cluster.time.advance(10);
    first.latencyMs = 1;
    first.habit = noQuorum;
    await cluster.time.settle(Promise.all([slow, client.put('next', '2')]));
    assert.deepEqual(cluster.writes, ['a slow=1', 'b next=2']);
  });

  it('retries a failed list as a stream, which an HTTP/2 balancer can send to another node', async () => {
    const { cluster, client } = await balanced();
    const node = cluster.node('b');
    node.pageError = noQuorum;
    client.list()[Symbol.asyncIterator]().next().catch(assert.fail);
    await cluster.time.advance(500);
    assert.deepEqual([node.connections, node.lists.length], [1, 1]);
  });

  it('abandons a frozen node', async () => {
    const { cluster, client, first } = await balanced();
    first.freeze();
    await assert.rejects(cluster.time.settle(client.put('k', '1')), { code: 'WRITE_TIMEOUT' });
    await cluster.time.advance(10);
    await cluster.time.settle(client.put('k', '2'));
    assert.deepEqual(cluster.writes, ['b k=2']);
  });

  it('lets a slow list continue on a replaced connection while data arrives', async () => {
    const { cluster, client, first } = await balanced();
    // The list opens its own connection, which the balancer sends to node b.
    const node = cluster.node('b');
    client.list()[Symbol.asyncIterator]().next().catch(assert.fail);
    await cluster.time.until(() => node.lists.length === 1);
    node.receivedBytes += 10_000;
    first.habit = noQuorum;
    await cluster.time.settle(client.put('k', '1'));
    for (let second = 0; second < 60; second++) {
      node.receivedBytes += 10_000;
      await cluster.time.advance(1_000);
    }
    assert.equal(node.lists[0]?.isCancelled, false);
    await cluster.time.advance(30_000);
    assert.deepEqual(
      node.lists.map(({ isCancelled }) => isCancelled),
      [true, false],
    );
  });

  it('keeps a direct connection to a node without quorum', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    await cluster.time.advance(2_000);
    cluster.node('a').habit = noQuorum;
    await assert.rejects(cluster.time.settle(client.get('k')), { code: 'NOT_ENOUGH_REPLICAS' });
    assert.equal(cluster.node('a').connections, 1);
  });
});

describe('a client that was paused while its node began to stop', () => {
  for (const isPipelining of [true, false]) {
    it(`keeps the responses that are on their way, with pipelining ${isPipelining ? 'on' : 'off'}`, async () => {
      const cluster = new FakeCluster(['a']);
      const { host, time } = cluster;
      const node = cluster.node('a');
      const client = await cluster.connect({ isPipelining });
      node.workMs = 3_200;
      const sent = client.put('sent', 'x', { timeoutMs: 10_000 });
      await time.advance(10);
      node.workMs = 0;
      host.pause();
      await time.advance(3_000);
      // After its GOAWAY, a node refuses new streams, such as that of the probe.
      node.describing = Promise.reject(new QuorateError('CONNECTION_FAILED'));
      host.resume();
      const held = client.put('held', 'x', { timeoutMs: 10_000 });
      await time.settle(sent);
      assert.equal(node.callCount + node.unaryCalls, 1);
      await time.advance(1_000);
      node.describing = undefined;
      await time.settle(held);
    });
  }
});
