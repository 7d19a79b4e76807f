/** Calls and streams on a node that responds to nothing, in virtual time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { Calls } from '../../../../src/client/routing/calls.ts';
import { FakeCluster, type FakeNode } from '../../../support/client/fake-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

/** Two nodes, of which the client prefers `a`. */
async function twoNodes(init: Parameters<FakeCluster['connect']>[0] = {}) {
  const cluster = new FakeCluster(['a', 'b']);
  const [a, b] = [cluster.node('a'), cluster.node('b')];
  b.describing = cluster.time.sleep(40);
  const client = await cluster.connect({ isHedging: false, ...init });
  return { cluster, time: cluster.time, client, a, b };
}

const openLists = ({ lists }: FakeNode) => lists.filter(({ isCancelled }) => !isCancelled).length;
const startList = (client: { list(): AsyncIterable<unknown> }) =>
  void client.list()[Symbol.asyncIterator]().next().catch(assert.fail);

describe('a frozen node', () => {
  for (const isPipelining of [true, false]) {
    const mode = isPipelining ? 'with pipelining' : 'without pipelining';

    it(`loses more reads than the retry budget allows, ${mode}`, async () => {
      const { time, client, a } = await twoNodes({ isPipelining });
      a.freeze();
      const reads = Array.from({ length: 1_000 }, () => client.get(7, { timeoutMs: 300 }));
      await time.settle(Promise.all(reads));
    });

    it(`gets no further call until it responds again, ${mode}`, async () => {
      const { time, client, a } = await twoNodes({ isPipelining });
      const received = () => a.calls.length + a.unaryCalls;
      a.freeze();
      await time.settle(client.get(7));
      for (let second = 0; second < 10; second++) {
        await time.settle(client.put(7, 'x'));
        await time.advance(1_000);
      }
      assert.equal(received(), 1);
      a.thaw();
      await time.advance(1);
      await time.settle(client.put(7, 'x', { ifAbsent: true }).catch(() => undefined));
      assert.equal(received(), 2);
    });
  }

  it('loses the writes that were still queued, and keeps those that were sent', async () => {
    const { cluster, time, client, a } = await twoNodes();
    a.freeze();
    a.takesMore = false;
    const sent = client.put(1, 'sent').catch(QuorateError.from);
    await time.advance(1);
    await time.settle(client.put(2, 'queued'));
    a.drained();
    const error = await time.settle(sent);
    assert.ok(error instanceof QuorateError && error.mayHaveApplied);
    assert.deepEqual([cluster.writes, a.calls.length], [['b 2=queued'], 1]);
  });

  it('is detected in time although its calls were slow', async () => {
    const { time, client, a, b } = await twoNodes();
    a.latencyMs = 900;
    b.latencyMs = 1_000;
    for (let round = 0; round < 40; round++) await time.settle(client.get(7));
    a.freeze();
    await time.settle(Promise.all(Array.from({ length: 200 }, () => client.get(7))));
  });

  it('loses lists whose connection never opens', async () => {
    const { time, client, a, b } = await twoNodes();
    a.freeze();
    for (let count = 0; count < 10; count++) startList(client);
    await time.advance(600);
    assert.equal(openLists(b), 10);
  });

  it('keeps its reads and lists if no other node responds', async () => {
    const { time, client, a, b } = await twoNodes({ coordinator: 'a' });
    startList(client);
    await time.advance(10);
    a.freeze();
    client.get(7).catch(() => undefined);
    await time.advance(10_000);
    assert.deepEqual([a.calls.length, a.lists.length, openLists(a), b.calls.length], [1, 1, 1, 0]);
  });

  it('does not use up the retry period of a list that leaves it', async () => {
    const { time, client, a, b } = await twoNodes();
    a.freeze();
    for (let count = 0; count < 10; count++) startList(client);
    await time.advance(3_500);
    for (const list of [...b.lists]) list.fail(new QuorateError('READ_TIMEOUT', {}));
    await time.advance(500);
    assert.equal(b.lists.length, 20);
  });

  it('loses reads and lists behind a load balancer', async () => {
    const cluster = new FakeCluster();
    const { time } = cluster;
    let backend = cluster.node('a');
    cluster.node('d').kill();
    const open = (address: string) => (address === 'lb:1' ? backend : cluster.node('d')).open();
    const seeds = { list: async () => [{ address: 'lb:1' }] };
    const calls = new Calls(
      { clock: cluster.host, random: new SeededRandom(1), seeds, open },
      { coordinator: undefined, isPipelining: true, isHedging: true },
    );
    await time.settle(calls.connect(5_000));
    const client = cluster.view(calls);
    startList(client);
    await time.advance(2_000);
    backend.freeze();
    backend = cluster.node('b');
    await time.settle(client.get(7, { timeoutMs: 300 }));
    await time.advance(1_000);
    assert.equal(openLists(backend), 1);
  });
});

describe('nodes that stall in turn', () => {
  it('fail none of the queued writes that move between them', async () => {
    const { cluster, time, client, a, b } = await twoNodes();
    for (const node of [a, b]) node.takesMore = false;
    await time.settle(
      Promise.all(
        Array.from({ length: 2_000 }, () =>
          client.get(1, { timeoutMs: 20 }).catch(() => undefined),
        ),
      ),
    );
    const writes = Promise.all(Array.from({ length: 500 }, () => client.put(7, 'x')));
    for (const node of [a, b, a, b]) {
      node.freeze();
      await time.advance(350);
      node.thaw();
    }
    for (const node of [a, b]) node.drained();
    await time.settle(writes);
    assert.equal(cluster.writes.length, 500);
  });
});

describe('a network that becomes slow', () => {
  for (const roundTripMs of [400, 700, 1_500]) {
    it(`settles lists and gets on one node at a round trip of ${roundTripMs} ms`, async () => {
      const { time, client, a, b } = await twoNodes();
      for (const node of [a, b]) {
        node.latencyMs = roundTripMs;
        Object.defineProperty(node, 'describing', { get: () => time.sleep(roundTripMs) });
      }
      startList(client);
      await time.advance(10_000);
      const opened = a.lists.length + b.lists.length;
      await time.settle(client.get(7, { timeoutMs: 4_000 }));
      await time.advance(20_000);
      const sent = a.calls.length + b.calls.length;
      await time.settle(client.get(7));
      assert.deepEqual([a.lists.length + b.lists.length, openLists(a) + openLists(b)], [opened, 1]);
      assert.equal(a.calls.length + b.calls.length, sent + 1);
    });
  }
});

describe('a node that responds to probes', () => {
  it('keeps lists that are slow', async () => {
    const { time, client, a, b } = await twoNodes();
    for (let count = 0; count < 10; count++) startList(client);
    await time.advance(20_000);
    assert.equal(a.lists.length + b.lists.length, 10);
  });
});
