/** Bursts of calls, in virtual time. `keys/overload.slow.test.ts` covers those that cannot finish. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';

const times = <T>(length: number, make: (index: number) => T) =>
  Array.from({ length }, (_, index) => make(index));

for (const isPipelining of [true, false]) {
  const start = async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect({ isPipelining });
    const node = cluster.node('a');
    const received = () => node.callCount + node.unaryCalls;
    return { time: cluster.time, node, client, received };
  };

  describe(`a burst of writes, pipelining ${isPipelining}`, () => {
    for (const stallMs of [500, 950, 1_800]) {
      it(`succeeds after a stall of ${stallMs} ms`, async () => {
        const { time, node, client, received } = await start();
        node.workMs = 0.01;
        node.stall(stallMs);
        await time.settle(Promise.all(times(3_000, (key) => client.put(key, 'x'))));
        assert.equal(received(), 3_000);
      });
    }

    it('delays no call of another class while it waits for a replica', async () => {
      const { time, node, client, received } = await start();
      node.habit = 'silence';
      const options = { consistency: 'ALL', timeoutMs: 10_000 } as const;
      void Promise.allSettled(times(1_000, (key) => client.put(key, 'x', options)));
      void Promise.allSettled(times(1_000, (key) => client.put(key, 'x', { ifAbsent: true })));
      await time.advance(5);
      assert.equal(received(), 512);
      node.habit = 'answer';
      const startMs = time.nowMs;
      const renewal = client.put(1, 'x', { ifVersion: 'v' });
      await time.settle(Promise.all([renewal, client.get(1), client.put(1, 'x')]));
      assert.ok(time.nowMs - startMs < 10);
    });

    it('does not hold a new write behind those that have no time left', async () => {
      const { time, node, client, received } = await start();
      node.habit = 'silence';
      void Promise.allSettled(times(100, (key) => client.put(key, 'x', { timeoutMs: 10_000 })));
      void Promise.allSettled(times(156, (key) => client.put(key, 'x', { timeoutMs: 1_500 })));
      void Promise.allSettled(times(100, (key) => client.put(key, 'x')));
      await time.advance(1_600);
      node.habit = 'answer';
      await time.settle(client.put(1, 'x', { timeoutMs: 100 }));
      assert.equal(received(), 257);
    });
  });
}

describe('a burst on a slow link', () => {
  for (const [roundTripMs, timeoutMs, count] of [
    [80, 250, 2_000],
    [80, 400, 2_000],
    [300, 1_000, 4_000],
    [300, 2_000, 6_000],
    [600, 1_000, 2_000],
    [600, 2_000, 2_000],
  ] as const) {
    it(`of ${roundTripMs} ms finishes ${count} calls within ${timeoutMs} ms`, async () => {
      for (const isWrite of [true, false]) {
        const cluster = new FakeCluster(['a']);
        const node = cluster.node('a');
        node.latencyMs = roundTripMs;
        node.describing = cluster.time.sleep(roundTripMs);
        const client = await cluster.connect();
        const call = (key: number): Promise<unknown> =>
          isWrite ? client.put(key, 'x', { timeoutMs }) : client.get(key, { timeoutMs });
        await cluster.time.settle(Promise.all(times(count, call)));
        assert.equal(node.callCount, count);
      }
    });
  }
});

describe('a node whose writes are slow but do not queue', () => {
  const start = async (latencyMs: number) => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    await cluster.time.settle(client.put(1, 'x'));
    await cluster.time.advance(2_000);
    cluster.node('a').latencyMs = latencyMs;
    return { time: cluster.time, node: cluster.node('a'), client };
  };

  it('finishes a burst', async () => {
    const { time, client } = await start(600);
    await time.settle(Promise.all(times(2_000, (key) => client.put(key, 'x'))));
  });

  it('sustains a high rate, and at first refuses at most 2% of the writes', async () => {
    const { time, client } = await start(600);
    const puts: Promise<PromiseSettledResult<unknown>[]>[] = [];
    for (let ms = 0; ms < 4_000; ms += 20) {
      puts.push(Promise.allSettled(times(14, (key) => client.put(key, 'x'))));
      await time.advance(20);
    }
    const outcomes = (await time.settle(Promise.all(puts))).flat();
    const failed = outcomes.filter((each) => 'reason' in each);
    assert.ok(failed.length < 0.02 * outcomes.length, `${failed.length} failed`);
    assert.ok(failed.every(({ reason }) => reason.code === 'OVERLOADED'));
    assert.ok(outcomes.slice(1_400).every(({ status }) => status === 'fulfilled'));
  });

  for (const latencyMs of [700, 1_100, 1_900]) {
    it(`gets a whole burst at once after a write took ${latencyMs} ms`, async () => {
      const { time, client } = await start(latencyMs);
      await time.settle(client.put(1, 'x'));
      await time.advance(5_000);
      const puts = Promise.all(times(2_000, (key) => client.put(key, 'x')));
      await time.settle(puts, latencyMs + 10);
    });
  }

  it('gets a whole burst at once although writes were always in flight', async () => {
    const { time, node, client } = await start(150);
    for (let ms = 0; ms < 4_000; ms += 100) {
      void client.put(1, 'x');
      await time.advance(100);
      if (ms === 500) node.latencyMs = 1_100;
    }
    await time.settle(Promise.all(times(1_000, (key) => client.put(key, 'x'))));
  });

  it('is sent no write that has less time left than its latency, except for one', async () => {
    const { time, client } = await start(1_100);
    const puts = await time.settle(Promise.allSettled(times(1_000, (key) => client.put(key, 'x'))));
    const unknown = puts.filter((each) => 'reason' in each && each.reason.mayHaveApplied);
    assert.equal(unknown.length, 1);
  });
});

describe('a burst of large values without pipelining', () => {
  it('is uploaded 8 MiB at a time', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect({ isPipelining: false });
    cluster.node('a').workMs = 10;
    const value = 'x'.repeat(1024 * 1024);
    const puts = Promise.all(times(12, (key) => client.put(key, value)));
    await cluster.time.advance(5);
    assert.equal(cluster.node('a').unaryCalls, 8);
    await cluster.time.settle(puts);
  });
});

describe('a saturated node', () => {
  it('gets a short queue, although more calls would meet their deadlines', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const node = cluster.node('a');
    node.workMs = 0.25;
    let completed = 0;
    const callUntil = async (total: number) => {
      while (node.callCount < total)
        await client.get(1, { timeoutMs: 10_000 }).then(() => completed++);
    };
    await cluster.time.settle(Promise.all(times(10, () => callUntil(600))));
    const callers = Promise.all(times(2_000, () => callUntil(9_000)));
    await cluster.time.advance(1_800);
    const queued = node.callCount - completed;
    assert.ok(queued >= 500 && queued < 1_500, `${queued} calls are on the node`);
    await cluster.time.settle(callers);
  });
});

describe('calls that were abandoned', () => {
  it('count against the limit of the pipeline until the node responds', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    cluster.node('a').habit = 'silence';
    for (let burst = 0; burst < 2; burst++) {
      const gets = times(1_500, (key) => client.get(key, { timeoutMs: 100 }));
      await cluster.time.settle(Promise.allSettled(gets));
    }
    assert.equal(cluster.node('a').callCount, 2_048);
  });

  it('show that a node is overloaded when all its responses are late', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const get = (key: number) => client.get(key, { timeoutMs: 100 });
    cluster.node('a').workMs = 4;
    cluster.node('a').stall(150);
    void Promise.allSettled(times(300, get));
    await cluster.time.advance(500);
    await assert.rejects(cluster.time.settle(get(1)), { code: 'OVERLOADED' });
  });
});

describe('writes that are held back', () => {
  for (const fault of ['kill', 'freeze'] as const) {
    it(`move to another node after a ${fault}`, async () => {
      const cluster = new FakeCluster(['a', 'b']);
      const client = await cluster.connect();
      const node = cluster.node('a');
      node.habit = 'silence';
      const puts = Promise.allSettled(times(2_000, (key) => client.put(key, 'x')));
      await cluster.time.advance(5);
      node[fault]();
      const failed = (await cluster.time.settle(puts)).filter((each) => 'reason' in each);
      assert.deepEqual([failed.length, cluster.writes.length], [256, 2_000 - 256]);
    });
  }
});
