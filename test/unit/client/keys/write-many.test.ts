/** `putMany` and `deleteMany` against scripted nodes, in virtual time. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { BulkWriteError } from '../../../../src/client/keys/bulk-write-error.ts';
import { QuorateClient } from '../../../../src/client/quorate-client.ts';
import { FakeCluster, keyOf } from '../../../support/client/fake-cluster.ts';

async function start(names = ['a']) {
  const cluster = new FakeCluster(names);
  const { calls } = await cluster.connect();
  const client: QuorateClient = Reflect.construct(QuorateClient, [calls, {}]);
  const failureOf = async (job: Promise<number>): Promise<BulkWriteError> => {
    const error = await cluster.time.settle(job.catch((thrown: unknown) => thrown));
    assert.ok(error instanceof BulkWriteError, String(error));
    return error;
  };
  return { cluster, time: cluster.time, node: cluster.node('a'), client, failureOf };
}

/** Generates entries, and records how far they were read. */
function source(count: number, value = 'x') {
  const state = { read: 0, isClosed: false };
  function* entries(): Generator<[string, string]> {
    try {
      while (state.read < count) yield [`k${state.read++}`, value];
    } finally {
      state.isClosed = true;
    }
  }
  return Object.assign(state, { entries: entries() });
}

describe('putMany', () => {
  for (const workMs of [2, 5, 20]) {
    it(`stores every entry at ${workMs} ms each, and leaves time for other calls`, async () => {
      const { cluster, time, node, client } = await start();
      node.workMs = workMs;
      const count = 10_000 / workMs;
      const input = source(count);
      const job = client.putMany(input.entries);
      await time.settle(client.get('other'));
      await time.advance(1_000);
      for (let second = 0; second < 5; second++) {
        await time.advance(1_000);
        await time.settle(client.get('other', { timeoutMs: workMs < 20 ? 1_000 : 4_000 }));
        assert.ok(input.read - cluster.writes.length <= 1);
      }
      assert.deepEqual([await time.settle(job), cluster.writes.length], [count, count]);
    });
  }

  it('fills a slow link, also after the latency has risen', async () => {
    const { time, node, client } = await start();
    const job = client.putMany(source(10_000).entries);
    await time.advance(10);
    node.latencyMs = 300;
    const startMs = time.nowMs;
    await time.settle(job);
    assert.ok(time.nowMs - startMs < 15_000, `${time.nowMs - startMs} ms`);
  });

  it('does not take varying latency for a queue', async () => {
    const { time, node, client } = await start();
    let calls = 0;
    Object.defineProperty(node, 'latencyMs', { get: () => [2, 250, 300][calls++ % 3] });
    const startMs = time.nowMs;
    await time.settle(client.putMany(source(4_000).entries));
    assert.ok(time.nowMs - startMs < 4_000, `${time.nowMs - startMs} ms`);
  });

  it('continues after an outage that ended while the input was idle', async () => {
    const { time, node, client, failureOf } = await start();
    async function* entries(): AsyncGenerator<readonly [string, string]> {
      yield* source(8).entries;
      await time.sleep(12_000);
      node.restart();
      await time.sleep(20_000);
      yield* source(100).entries;
    }
    node.kill();
    const { written, failures, isStopped } = await failureOf(client.putMany(entries()));
    assert.deepEqual([written, failures.length, isStopped], [100, 8, false]);
  });

  it('limits the bytes in flight', async () => {
    const { time, node, client } = await start();
    node.latencyMs = 100;
    const input = source(60, 'x'.repeat(1024 * 1024));
    const job = client.putMany(input.entries);
    for (let read = 0; read < 60; read = input.read) {
      await time.advance(100);
      assert.ok(input.read - read <= 9, `${input.read - read} values`);
    }
    assert.equal(await time.settle(job), 60);
  });

  it('stops when the client closes while the input is blocked', async () => {
    const { client, failureOf } = await start();
    const blocked = {
      [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => {}) }),
    };
    const failure = failureOf(client.putMany(blocked));
    void client.close();
    assert.equal((await failure).code, 'CANCELLED');
  });

  it('writes the entries of one key in order, however the key is spelled', async () => {
    const { time, node, client } = await start();
    const keys = [7, '7', Buffer.from('7')];
    await time.settle(client.putMany(keys.map((key) => [key, 'x'])));
    assert.equal(node.messages.length, 3);
  });

  it('copies binary keys and values that the input reuses', async () => {
    const { time, node, client, failureOf } = await start();
    const bytes = Buffer.alloc(4);
    function* keys() {
      for (let index = 1_000; index < 2_000; index++) {
        bytes.write(String(index));
        yield bytes;
      }
    }
    function* entries(): Generator<[Buffer, Buffer]> {
      for (const key of keys()) yield [key, key];
    }
    await time.settle(client.putMany(entries()));
    node.plans = [new QuorateError('PERMISSION_DENIED', {})];
    const { failures } = await failureOf(client.deleteMany(keys()));
    const sent = node.calls.map(({ request }) => keyOf(request));
    const expected = Array.from(keys(), String);
    assert.deepEqual(sent, [...expected, ...expected]);
    assert.equal(String(failures[0]?.key), '1000');
  });

  it('retries refused writes beyond the retry budget, but no uncertain write', async () => {
    const { cluster, node, client, failureOf } = await start();
    const refused = new QuorateError('OVERLOADED', { mayHaveApplied: false });
    const uncertain = new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true });
    const answers = Array.from({ length: 2_000 }, () => 'answer' as const);
    node.plans = [uncertain, ...answers, ...Array.from({ length: 600 }, () => refused)];
    const { failures, written, isStopped } = await failureOf(client.putMany(source(3_000).entries));
    const reported = failures.map(({ key, error }) => [key, error.mayHaveApplied]);
    assert.deepEqual([reported, written, isStopped], [[['k0', true]], 2_999, false]);
    assert.equal(cluster.writes.length, 2_999);
  });

  it('reports each invalid key and value, and stores the rest', async () => {
    const { client, failureOf } = await start();
    const entries = new Map<string, string | Date>([
      ['', 'x'],
      ['date', new Date()],
      ['good', 'x'],
    ]);
    const { failures, written, mayHaveApplied } = await failureOf(client.putMany(entries));
    const reported = failures.map(({ key, error }) => `${key}: ${error.code}`).sort();
    assert.deepEqual(reported, [': INVALID_KEY', 'date: INVALID_VALUE']);
    assert.deepEqual([written, mayHaveApplied], [1, true]);
  });

  it('continues when a machine falls silent, and fails only the writes sent to it', async () => {
    const { cluster, time, node, client, failureOf } = await start(['a', 'b', 'c']);
    const startMs = time.nowMs;
    const failing = failureOf(client.putMany(source(4_000).entries));
    node.freeze();
    const { failures, written, isStopped } = await failing;
    assert.deepEqual([failures.length, isStopped], [node.calls.length, false]);
    assert.deepEqual([written, cluster.writes.length], [4_000 - failures.length, written]);
    assert.ok(time.nowMs - startMs < 11_000, `${time.nowMs - startMs} ms`);
  });

  it('stops during an outage, and accounts for every entry that it read', async () => {
    const { node, client, failureOf } = await start();
    node.kill();
    const input = source(Number.POSITIVE_INFINITY);
    const { code, failures, isStopped, mayHaveApplied } = await failureOf(
      client.putMany(input.entries),
    );
    assert.deepEqual([code, isStopped, mayHaveApplied], ['NO_COORDINATOR', true, false]);
    assert.deepEqual([failures.length, input.isClosed], [input.read, true]);
  });

  it('stops when every write fails slowly with a permanent error', async () => {
    const { time, node, client, failureOf } = await start();
    node.habit = new QuorateError('UNAUTHENTICATED');
    node.latencyMs = 9_000;
    const startMs = time.nowMs;
    const { code, isStopped } = await failureOf(client.putMany(source(5_000).entries));
    assert.deepEqual([code, isStopped], ['UNAUTHENTICATED', true]);
    assert.ok(time.nowMs - startMs < 40_000, `${time.nowMs - startMs} ms`);
  });

  it('stops when the client closes', async () => {
    const { time, client, failureOf } = await start();
    const input = source(Number.POSITIVE_INFINITY);
    const job = client.putMany(input.entries);
    time.at(time.nowMs + 2, () => void client.close());
    const { code, written, failures } = await failureOf(job);
    assert.deepEqual([code, written + failures.length], ['CANCELLED', input.read]);
  });

  it('ends on abort although its input is blocked', async () => {
    const { time, client, failureOf } = await start();
    async function* blocked(): AsyncGenerator<[string, string]> {
      yield ['k', 'x'];
      await new Promise(() => undefined);
    }
    const controller = new AbortController();
    time.at(time.nowMs + 100, () => controller.abort());
    const error = await failureOf(client.putMany(blocked(), { signal: controller.signal }));
    assert.deepEqual([error.code, error.written, error.isStopped], ['CANCELLED', 1, true]);
  });

  it('rejects with the error of its input once the writes in flight have ended', async () => {
    const { cluster, time, client } = await start();
    function* broken(): Generator<[string, string]> {
      yield ['k', 'x'];
      throw new RangeError('unreadable');
    }
    await assert.rejects(time.settle(client.putMany(broken())), RangeError);
    assert.deepEqual(cluster.writes, ['a k=x']);
  });

  it('adds the number of stored entries to the error of its input', async () => {
    const { time, client } = await start();
    function* broken(count: number, error: unknown): Generator<[string, string]> {
      yield* source(count).entries;
      throw error;
    }
    const thrownAfter = (count: number, error: unknown) =>
      time.settle(client.putMany(broken(count, error)).catch((thrown: unknown) => thrown));
    const error = new RangeError('unreadable');
    for (const count of [100, 0]) {
      assert.equal(await thrownAfter(count, error), error);
      assert.deepEqual([Reflect.get(error, 'written'), Object.keys(error)], [count, []]);
    }
    for (const other of ['text', null, Object.freeze(new Error('frozen'))]) {
      assert.equal(await thrownAfter(1, other), other);
    }
    assert.deepEqual(await thrownAfter(1, { written: 'own' }), { written: 'own' });
  });

  it('marks a QuorateError of its input as following a write, without replacing it', async () => {
    const { time, client } = await start();
    const error = new QuorateError('READ_TIMEOUT');
    function* broken(): Generator<[string, string]> {
      yield ['k', 'x'];
      throw error;
    }
    await assert.rejects(time.settle(client.putMany(broken())), (thrown) => thrown === error);
    assert.equal(error.mayHaveApplied, true);
  });

  it('copies a buffer that its input reuses', async () => {
    const { cluster, time, client } = await start();
    function* reusing(buffer = Buffer.alloc(1)): Generator<[string, Buffer]> {
      for (const key of ['p', 'q']) yield [key, buffer.fill(key)];
    }
    await time.settle(client.putMany(reusing()));
    assert.deepEqual(cluster.writes, ['a p=p', 'a q=q']);
  });
});

describe('deleteMany', () => {
  it('deletes the keys of an iterable', async () => {
    const { cluster, time, client } = await start();
    await time.settle(client.putMany(Object.entries({ p: 'x', q: 'x', r: 'x' })));
    assert.equal(await time.settle(client.deleteMany(new Set(['p', 'r', 'absent']))), 3);
    assert.deepEqual([...cluster.store.keys()], ['q']);
  });
});

describe('a bulk write with invalid arguments', () => {
  it('sends nothing', async () => {
    const { time, node, client } = await start();
    for (const call of [
      () => client.deleteMany('key'),
      () => client.deleteMany(Buffer.from('key')),
      () => client.putMany({ key: 'x' } as never),
      () => client.putMany(['ab'] as never),
      () => client.putMany([['key', 'x']], { ifAbsent: true } as never),
    ]) {
      await assert.rejects(time.settle(call()), { code: 'INVALID_ARGUMENT' });
    }
    assert.equal(node.calls.length, 0);
  });
});
