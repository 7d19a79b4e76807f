/** Routing, retries and hedging against scripted nodes, in virtual time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { FakeCluster, FakeNode } from '../../../support/client/fake-cluster.ts';

const overloaded = () => new QuorateError('OVERLOADED', { mayHaveApplied: false });
const notReady = () => new QuorateError('NODE_NOT_READY', { mayHaveApplied: false });
const tooFew = () =>
  new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2, alive: 1, mayHaveApplied: false });
const uncertain = () =>
  new QuorateError('WRITE_TIMEOUT', { required: 2, received: 1, mayHaveApplied: true });

/** Keys in the first quarter of the ring, replicated on a, b and c. */
const key = 7;

/** The nodes that received the key, sorted by name. */
const asked = (cluster: FakeCluster) =>
  [...cluster.nodes.values()].flatMap(({ name, calls }) => calls.map(() => name));

/** Records how a promise settles. */
const outcome = (promise: Promise<unknown>) =>
  promise.then(
    () => 'done',
    (error: unknown) => QuorateError.from(error),
  );

const until = (cluster: FakeCluster, promise: Promise<unknown>) =>
  cluster.time.settle(outcome(promise));

/** The error with which a call rejects. */
async function errorOf(cluster: FakeCluster, promise: Promise<unknown>): Promise<QuorateError> {
  const ended = await until(cluster, promise);
  assert.ok(ended instanceof QuorateError, 'it ended well');
  return ended;
}

describe('pipelining', () => {
  it('batches the calls of one event loop iteration into one message', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const calls = Array.from({ length: 100 }, (_, index) => client.put(`k${index}`, 'x'));
    calls.push(...Array.from({ length: 50 }, async () => client.delete('k')));
    await until(cluster, Promise.all(calls));
    assert.deepEqual(
      cluster.node('a').messages.map(({ length }) => length),
      [150],
    );
  });

  it('splits a batch that exceeds the message size', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const large = 'x'.repeat(200 * 1024);
    await until(cluster, Promise.all([1, 2, 3, 4].map((each) => client.put(each, large))));
    assert.deepEqual(
      cluster.node('a').messages.map(({ length }) => length),
      [2, 2],
    );
  });

  it('limits calls in flight and sends more as responses arrive', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').latencyMs = 10;
    const all = Promise.all(Array.from({ length: 6_000 }, (_, index) => client.get(`k${index}`)));
    await cluster.time.advance(5);
    assert.equal(cluster.node('a').calls.length, 2_048);
    assert.equal(await until(cluster, all), 'done');
    assert.equal(cluster.node('a').calls.length, 6_000);
  });

  it('queues calls under backpressure and sends them on drain', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').takesMore = false;
    const first = client.get(1);
    await cluster.time.advance(1);
    const second = client.get(2);
    await cluster.time.advance(20);
    assert.equal(cluster.node('a').messages.length, 1);
    cluster.node('a').drained();
    await until(cluster, Promise.all([first, second]));
    assert.equal(cluster.node('a').messages.length, 2);
  });

  it('sends no second message when the first has filled the stream', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').takesMore = false;
    const large = 'x'.repeat(300 * 1024);
    const both = Promise.all([client.put(1, large), client.put(2, large)]);
    await cluster.time.advance(20);
    assert.equal(cluster.node('a').messages.length, 1);
    cluster.node('a').drained();
    assert.equal(await until(cluster, both), 'done');
  });

  it('forwards the remaining timeout to the node', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    await until(cluster, client.get(1, { timeoutMs: 300 }));
    assert.equal(cluster.node('a').calls[0]?.timeoutMs, 300);
  });
});

describe('routing', () => {
  it('prefers the replica with the lowest latency', async () => {
    const cluster = new FakeCluster();
    cluster.node('a').latencyMs = 20;
    cluster.node('b').latencyMs = 2;
    cluster.node('c').latencyMs = 10;
    cluster.node('d').latencyMs = 0;
    const client = await cluster.connect({ isHedging: false });
    for (let round = 0; round < 50; round++) await until(cluster, client.get(key));
    const names = asked(cluster);
    assert.ok(names.filter((name) => name === 'b').length >= 45, names.join());
    assert.ok(!names.includes('d'), 'it holds no such key');
  });

  it('avoids an unresponsive node before its calls time out', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect({ isHedging: false });
    for (let round = 0; round < 10; round++) await until(cluster, client.put(key, 'x'));
    cluster.node('a').habit = 'silence';
    const before = cluster.node('a').calls.length;
    const puts: Promise<unknown>[] = [];
    for (let round = 0; round < 100; round++) {
      puts.push(outcome(client.put(key, 'y')));
      await cluster.time.advance(2);
    }
    await cluster.time.advance(2_100);
    await Promise.all(puts);
    assert.ok(cluster.node('a').calls.length - before < 15);
  });

  it('avoids a node that reaches too few replicas, unless the level requires all', async () => {
    for (const [consistency, isLeft] of [
      ['QUORUM', true],
      ['ALL', false],
      ['THREE', false],
    ] as const) {
      const cluster = new FakeCluster();
      cluster.node('a').latencyMs = 2;
      for (const name of ['b', 'c']) cluster.node(name).latencyMs = 10;
      const client = await cluster.connect({ isHedging: false });
      for (let round = 0; round < 50; round++) await until(cluster, client.get(key));
      cluster.node('a').plans = [tooFew()];
      await until(cluster, client.get(key, { consistency }));
      const before = cluster.node('a').calls.length;
      for (let round = 0; round < 10; round++) await until(cluster, client.get(key));
      assert.equal(cluster.node('a').calls.length - before, isLeft ? 0 : 10, consistency);
    }
  });

  it('uses any node if no replica is up or the ring is unknown', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const name of ['a', 'b', 'c']) cluster.node(name).kill();
    assert.equal(await until(cluster, client.put(key, 'x')), 'done');
    assert.deepEqual(cluster.writes, ['d 7=x']);
    const newer = new FakeCluster();
    newer.describe = (node) => {
      const description = FakeCluster.prototype.describe.call(newer, node);
      const nodes = description.nodes.map((each) => ({ ...each, tokensOwned: 1 }));
      return { ...description, nodes };
    };
    assert.equal(await until(newer, (await newer.connect()).put(key, 'x')), 'done');
  });

  it('sends all calls to a configured coordinator', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect({ coordinator: 'd' });
    for (let byte = 0; byte < 256; byte += 16) await until(cluster, client.put(byte, 'x'));
    assert.deepEqual(new Set(asked(cluster)), new Set(['d']));
    cluster.node('d').kill();
    const { code, mayHaveApplied } = await errorOf(cluster, client.put(key, 'x'));
    assert.deepEqual([code, mayHaveApplied], ['NO_COORDINATOR', false]);
  });

  it('rejects a node of another cluster', async () => {
    const cluster = new FakeCluster();
    cluster.node('b').clusterName = 'another';
    const client = await cluster.connect();
    for (let byte = 0; byte < 256; byte++) await until(cluster, client.put(byte, 'x'));
    assert.equal(cluster.node('b').calls.length, 0);
  });
});

describe('failover', () => {
  it('retries a read on another node after a crash', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    await until(cluster, client.put(key, 'x'));
    for (const node of cluster.nodes.values()) node.plans = ['silence'];
    const read = client.get(key);
    await cluster.time.advance(5);
    const [first = ''] = asked(cluster).slice(-1);
    cluster.node(first).kill();
    for (const node of cluster.nodes.values()) node.plans = [];
    assert.equal(await cluster.time.settle(read), 'x');
  });

  it('reports a write as uncertain after a crash and does not resend it', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.habit = 'silence';
    const write = outcome(client.put(key, 'x'));
    await cluster.time.advance(5);
    const [first = ''] = asked(cluster);
    cluster.node(first).kill();
    const error = await cluster.time.settle(write);
    assert.ok(error instanceof QuorateError);
    assert.deepEqual([error.code, error.mayHaveApplied], ['CONNECTION_FAILED', true]);
    await cluster.time.advance(5_000);
    assert.equal(asked(cluster).length, 1);
  });

  it('reroutes unsent calls', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.takesMore = false;
    const first = outcome(client.put(key, 'first'));
    await cluster.time.advance(1);
    const [name = ''] = asked(cluster);
    await cluster.time.settle(first);
    // The stream is blocked, so these calls stay queued in the client.
    for (const node of cluster.nodes.values()) node.latencyMs = node.name === name ? 0 : 50;
    const rest = Array.from({ length: 3 }, () => client.put(key, 'rest'));
    await cluster.time.advance(1);
    cluster.node(name).kill();
    for (const node of cluster.nodes.values()) if (node.name !== name) node.drained();
    assert.equal(await until(cluster, Promise.all(rest)), 'done');
    assert.equal(cluster.writes.filter((write) => write.endsWith('rest')).length, 3);
  });

  it('reroutes calls that a draining node never processed', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.plans = ['silence'];
    const write = client.put(key, 'x');
    await cluster.time.advance(5);
    const [first = ''] = asked(cluster);
    cluster.node(first).drain();
    for (const node of cluster.nodes.values()) node.plans = [];
    assert.equal(await until(cluster, write), 'done');
    assert.equal(cluster.writes.length, 1);
  });

  it('waits through a full outage and recovers in any restart order', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const order of ['abcd', 'dcba', 'bdac']) {
      for (const node of cluster.nodes.values()) node.kill();
      await cluster.time.advance(20_000);
      const write = client.put(key, order, { timeoutMs: 10_000 });
      for (const name of order) {
        await cluster.time.advance(1_500);
        cluster.node(name).restart();
      }
      assert.equal(await until(cluster, write), 'done');
      assert.equal(cluster.store.get('7'), order);
      await cluster.time.advance(3_000);
      const before = new Map([...cluster.nodes].map(([name, { calls }]) => [name, calls.length]));
      for (let byte = 0; byte < 256; byte += 4) await until(cluster, client.get(byte));
      for (const [name, { calls }] of cluster.nodes) {
        assert.ok(calls.length > (before.get(name) ?? 0), `${name} is used again`);
      }
    }
  });

  it('rediscovers moved nodes through the seeds', async () => {
    const cluster = new FakeCluster();
    cluster.describe = (node) => {
      const description = FakeCluster.prototype.describe.call(cluster, node);
      const nodes = description.nodes.filter(({ name }) => name === node.name);
      return { ...description, nodes };
    };
    const client = await cluster.connect();
    cluster.node('a').kill();
    cluster.seeds = ['d'];
    assert.equal(await until(cluster, client.put(key, 'x', { timeoutMs: 5_000 })), 'done');
  });

  it('discovers a joining node through connected nodes', async () => {
    const cluster = new FakeCluster(['a', 'b']);
    const client = await cluster.connect();
    cluster.nodes.set('e', new FakeNode('e', cluster));
    await cluster.time.advance(16_000);
    for (const node of ['a', 'b']) cluster.node(node).kill();
    assert.equal(await until(cluster, client.put(key, 'x', { timeoutMs: 1_000 })), 'done');
    assert.deepEqual(cluster.writes.at(-1)?.split(' ')[0], 'e');
  });

  it('reports the cause when no node is reachable', async () => {
    const cluster = new FakeCluster();
    cluster.seeds = ['a', 'b'];
    cluster.node('a').kill();
    cluster.node('b').status = 'initializing';
    const { code, message } = await errorOf(cluster, cluster.calls().connect(3_000));
    assert.equal(code, 'NO_COORDINATOR');
    assert.match(message, /a:1: refused.*b:1: the node is initializing/);
  });
});

describe('retries', () => {
  it('try each node once after node-specific errors', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const name of ['a', 'b']) cluster.node(name).habit = notReady();
    cluster.node('c').latencyMs = 20;
    assert.equal(await until(cluster, client.put(key, 'x')), 'done');
    assert.deepEqual(asked(cluster), ['a', 'b', 'c']);
  });

  it('back off after cluster-wide errors and finally report the error', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.habit = tooFew();
    const startMs = cluster.time.nowMs;
    const error = await errorOf(cluster, client.put(key, 'x'));
    assert.deepEqual([error.code, error.details['alive']], ['NOT_ENOUGH_REPLICAS', 1]);
    assert.ok(cluster.time.nowMs - startMs <= 2_000);
    const tries = asked(cluster).length;
    assert.ok(tries >= 4 && tries <= 9, `${tries} tries`);
  });

  it('reach a third node if the first two replicas are partitioned', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const partitioned = new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: false });
    for (const name of ['a', 'b']) cluster.node(name).habit = partitioned;
    assert.equal(await until(cluster, client.put(key, 'x', { ifAbsent: true })), 'done');
    assert.deepEqual(asked(cluster), ['a', 'b', 'c']);
  });

  it('honour the delay that an overloaded node requests', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.plans = [overloaded()];
    const startMs = cluster.time.nowMs;
    const write = outcome(client.put(key, 'x'));
    await cluster.time.advance(50);
    assert.equal(asked(cluster).length, 1);
    assert.equal(await cluster.time.settle(write), 'done');
    assert.ok(cluster.time.nowMs - startMs >= 60);
  });

  it('exclude uncertain writes and invalid requests', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const wrong = new QuorateError('INVALID_KEY', { mayHaveApplied: false });
    for (const refused of [uncertain(), wrong, new QuorateError('OVERLOADED')]) {
      for (const node of cluster.nodes.values()) node.plans = [refused];
      const before = asked(cluster).length;
      const error = await errorOf(cluster, client.put(key, 'x'));
      assert.equal(error.code, refused.code);
      assert.equal(asked(cluster).length - before, 1, refused.code);
    }
  });

  it('stay within a budget that refills with successes and time', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.habit = tooFew();
    const fail = async () => {
      const before = asked(cluster).length;
      const calls = Array.from({ length: 1_000 }, () => outcome(client.get(key)));
      await cluster.time.settle(Promise.all(calls));
      return asked(cluster).length - before - 1_000;
    };
    const first = await fail();
    assert.ok(first >= 200 && first <= 230, `${first} retries`);
    const second = await fail();
    assert.ok(second <= 30, `${second} retries`);
    for (const node of cluster.nodes.values()) node.habit = 'answer';
    const answered = Array.from({ length: 1_500 }, () => client.get(key));
    await until(cluster, Promise.all(answered));
    for (const node of cluster.nodes.values()) node.habit = tooFew();
    assert.ok((await fail()) >= 150);
  });

  it('do not run out when one partitioned node rejects every call', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    // The first replica coordinates conditional writes, whatever its score.
    cluster.node('a').habit = tooFew();
    for (let round = 0; round < 20; round++) {
      const writes = Array.from({ length: 50 }, () =>
        outcome(client.put(key, 'x', { ifAbsent: true })),
      );
      const outcomes = await cluster.time.settle(Promise.all(writes));
      assert.deepEqual(new Set(outcomes), new Set(['done']), `round ${round}`);
    }
    assert.equal(cluster.node('a').calls.length, 1_000);
  });
});

describe('hedged reads', () => {
  /** A client that has measured a read latency of 1 ms. */
  const warm = async (cluster: FakeCluster) => {
    const client = await cluster.connect();
    for (let round = 0; round < 200; round++) await until(cluster, client.get(key));
    return client;
  };

  it('go to exactly one more node after the hedging delay', async () => {
    const cluster = new FakeCluster();
    const client = await warm(cluster);
    await until(cluster, client.put(key, 'x'));
    const before = asked(cluster).length;
    for (const node of cluster.nodes.values()) node.latencyMs = 100;
    const startMs = cluster.time.nowMs;
    for (const node of cluster.nodes.values()) node.plans = ['silence'];
    const read = client.get(key);
    await cluster.time.advance(1);
    const [first = ''] = asked(cluster).slice(before);
    for (const node of cluster.nodes.values()) if (node.name !== first) node.plans = [];
    assert.equal(await cluster.time.settle(read), 'x');
    assert.equal(asked(cluster).length - before, 2);
    assert.ok(cluster.time.nowMs - startMs < 120);
  });

  it('do not apply to writes', async () => {
    const cluster = new FakeCluster();
    const client = await warm(cluster);
    const before = asked(cluster).length;
    for (const node of cluster.nodes.values()) node.latencyMs = 200;
    await until(cluster, client.put(key, 'x'));
    assert.equal(asked(cluster).length - before, 1);
    assert.equal(cluster.writes.length, 1);
  });

  it('are disabled by hedging: false or a fixed coordinator', async () => {
    for (const init of [{ isHedging: false }, { coordinator: 'a' }]) {
      const cluster = new FakeCluster();
      const client = await cluster.connect(init);
      for (let round = 0; round < 200; round++) await until(cluster, client.get(key));
      for (const node of cluster.nodes.values()) node.latencyMs = 200;
      await until(cluster, client.get(key));
      assert.equal(asked(cluster).length, 201);
    }
  });

  it('fail only when both attempts have failed', async () => {
    const cluster = new FakeCluster();
    const client = await warm(cluster);
    await until(cluster, client.put(key, 'x'));
    const refused = () => new QuorateError('INTERNAL', { reason: 'a bug' });
    const before = asked(cluster).length;
    for (const node of cluster.nodes.values()) {
      node.latencyMs = 50;
      node.plans = [refused()];
    }
    const read = outcome(client.get(key));
    await cluster.time.advance(1);
    const [first = ''] = asked(cluster).slice(before);
    for (const node of cluster.nodes.values()) if (node.name !== first) node.plans = [];
    assert.equal(await cluster.time.settle(read), 'done', 'the second one answers');
    for (const node of cluster.nodes.values()) node.habit = refused();
    assert.equal((await errorOf(cluster, client.get(key))).code, 'INTERNAL');
  });
});

describe('call completion', () => {
  it('times out at the deadline and reports whether a write may have been applied', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.habit = 'silence';
    const startMs = cluster.time.nowMs;
    const read = outcome(client.get(key, { timeoutMs: 300 }));
    const write = outcome(client.put(key, 'x', { timeoutMs: 300 }));
    const [readError, writeError] = await cluster.time.settle(Promise.all([read, write]));
    assert.ok(readError instanceof QuorateError && writeError instanceof QuorateError);
    assert.deepEqual([readError.code, readError.mayHaveApplied], ['READ_TIMEOUT', false]);
    assert.deepEqual([writeError.code, writeError.mayHaveApplied], ['WRITE_TIMEOUT', true]);
    assert.ok(cluster.time.nowMs - startMs <= 320);
  });

  it('reports an unsent write as not applied at its deadline', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').takesMore = false;
    await until(cluster, client.get(key));
    const error = await errorOf(cluster, client.put(key, 'x', { timeoutMs: 300 }));
    assert.deepEqual([error.code, error.mayHaveApplied], ['WRITE_TIMEOUT', false]);
    cluster.node('a').drained();
    await cluster.time.advance(1_000);
    assert.deepEqual(cluster.writes, [], 'it is not sent afterwards');
  });

  it('lets many calls share a signal without a listener leak warning', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const { signal } = new AbortController();
    const warnings: Error[] = [];
    const onWarning = (warning: Error) => warnings.push(warning);
    process.on('warning', onWarning);
    await until(
      cluster,
      Promise.all(Array.from({ length: 20 }, () => client.get(key, { signal }))),
    );
    process.off('warning', onWarning);
    assert.deepEqual(warnings, []);
  });

  it('cancels a call on abort, before or after it is sent', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').latencyMs = 100;
    const abort = new AbortController();
    const early = new AbortController();
    const sent = outcome(client.put(key, 'x', { signal: abort.signal }));
    await cluster.time.advance(1);
    const unsent = outcome(client.put(key, 'y', { signal: early.signal }));
    early.abort();
    abort.abort(new Error('enough'));
    const never = await errorOf(cluster, client.put(key, 'z', { signal: abort.signal }));
    assert.deepEqual([never.code, never.mayHaveApplied], ['CANCELLED', false]);
    const [sentError, unsentError] = await Promise.all([sent, unsent]);
    assert.ok(sentError instanceof QuorateError && unsentError instanceof QuorateError);
    assert.deepEqual([sentError.code, sentError.mayHaveApplied], ['CANCELLED', true]);
    assert.deepEqual([unsentError.code, unsentError.mayHaveApplied], ['CANCELLED', false]);
    assert.match(String(sentError.cause), /enough/);
    await cluster.time.advance(1_000);
    assert.deepEqual(cluster.writes, ['a 7=x']);
  });

  it('waits for pending calls on close and rejects new ones', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').latencyMs = 100;
    const write = outcome(client.put(key, 'x'));
    const closed = client.calls.close();
    const late = await errorOf(cluster, client.get(key));
    assert.deepEqual([late.code, late.mayHaveApplied], ['CANCELLED', false]);
    // Concurrent closes, as from a signal handler and `await using`.
    await cluster.time.settle(Promise.all([closed, client.calls.close()]));
    assert.equal(await write, 'done');
    const { connections } = cluster.node('a');
    await cluster.time.advance(60_000);
    assert.equal(cluster.node('a').connections, connections, 'it does not connect again');
  });

  it('closes all connections even if a topology response arrives during close', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const node = cluster.node('a');
    let answer = () => {};
    node.describing = new Promise((resolve) => {
      answer = resolve;
    });
    await cluster.time.advance(16_000);
    cluster.nodes.set('b', new FakeNode('b', cluster));
    await cluster.time.settle(client.calls.close());
    answer();
    await cluster.time.advance(60_000);
    assert.equal(cluster.node('b').connections, 0);
  });

  it('rejects immediately when too many calls are in flight', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').habit = 'silence';
    const calls = Array.from({ length: 65_537 }, () => outcome(client.get(key)));
    const last = await cluster.time.settle(calls[65_536] ?? outcome(client.get(key)));
    assert.ok(last instanceof QuorateError);
    assert.deepEqual([last.code, last.mayHaveApplied], ['OVERLOADED', false]);
    await cluster.time.settle(Promise.all(calls));
  });
});

describe('without pipelining', () => {
  it('calls are still retried and lost writes are still uncertain', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect({ isPipelining: false });
    for (const name of ['a', 'b']) cluster.node(name).habit = notReady();
    assert.equal(await until(cluster, client.put(key, 'x')), 'done');
    const lost = new QuorateError('CONNECTION_FAILED', { mayHaveApplied: true, reason: 'lost' });
    for (const node of cluster.nodes.values()) node.plans = [lost];
    const error = await errorOf(cluster, client.put(key, 'x'));
    assert.deepEqual([error.code, error.mayHaveApplied], ['CONNECTION_FAILED', true]);
    assert.equal(await until(cluster, client.get(key)), 'done');
  });
});
