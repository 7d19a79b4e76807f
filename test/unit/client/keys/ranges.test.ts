/** Lists and watches against scripted nodes, in virtual time. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { describe, it } from 'node:test';
import type {
  KeyValue,
  ListResponse,
  WatchResponse,
} from '../../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { Change } from '../../../../src/client/keys/range-options.ts';
import { FakeCluster, type FakeNode } from '../../../support/client/fake-cluster.ts';
import { collectGarbage } from '../../../support/runtime/heap-growth.ts';
import { settlePromises } from '../../../support/simulated-time.ts';

function entry(key: string | Buffer, value: string | undefined = 'x'): KeyValue {
  return {
    keyForm:
      typeof key === 'string' ? { $case: 'textKey', value: key } : { $case: 'rawKey', value: key },
    found: value !== undefined,
    valueForm: { $case: 'value', value },
    version: 'v',
    writeTime: undefined,
    expireTime: undefined,
  };
}

const gone = (key: string): KeyValue => ({ ...entry(key), found: false, valueForm: undefined });
const part = (...keys: readonly string[]): ListResponse => ({
  entries: keys.map((key) => entry(key)),
});
const news = (told: Partial<WatchResponse>): WatchResponse => ({
  changes: [],
  position: Buffer.alloc(0),
  isCurrent: false,
  restart: false,
  ...told,
});

/** Records an iteration's items and how it ended. */
function reader<Item>(items: AsyncIterable<Item>) {
  const seen: Item[] = [];
  let ended: 'well' | QuorateError | undefined;
  const read = async () => {
    for await (const item of items) seen.push(item);
  };
  const promise = read().then(
    () => {
      ended = 'well';
    },
    (error: unknown) => {
      ended = QuorateError.from(error);
    },
  );
  return { seen, promise, end: () => ended };
}

/** The only node with an open list or watch. */
function asked(cluster: FakeCluster, kind: 'lists' | 'watches'): FakeNode {
  const nodes = [...cluster.nodes.values()];
  const found = nodes.filter((node) => node[kind].some(({ isCancelled }) => !isCancelled));
  assert.equal(found.length, 1, 'one node is asked');
  return found[0] ?? nodes[0] ?? assert.fail();
}

const spelled = (changes: readonly Change<string>[]) =>
  changes.map((change) => {
    if (change.type === 'put') return `${change.key}=${change.value}`;
    return change.type === 'delete' ? `${change.key} gone` : change.type;
  });

// pipelined-lists.test.ts covers the first page, which needs no stream.
describe('the stream of a list', () => {
  it('resumes after its last key on another node when its node fails', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect({ isPipelining: false });
    const { seen, promise, end } = reader(client.list({ prefix: 'k', limit: 5 }));
    await settlePromises();
    const first = asked(cluster, 'lists');
    first.lists.at(-1)?.send(part('k1', 'k2'));
    await settlePromises();
    first.kill();
    await cluster.time.advance(100);
    const second = asked(cluster, 'lists');
    assert.notEqual(second, first);
    const request = second.lists.at(-1)?.request;
    assert.deepEqual(request?.startAfterForm, { $case: 'startAfter', value: 'k2' });
    assert.equal(request.limit, 3);
    second.lists.at(-1)?.send(part('k3', 'k4'));
    second.lists.at(-1)?.end();
    await promise;
    assert.deepEqual([seen.map(({ key }) => key), end()], [['k1', 'k2', 'k3', 'k4'], 'well']);
  });

  it('completes if its node fails just after the limit is reached', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect({ isPipelining: false });
    const { seen, promise, end } = reader(client.list({ limit: 1 }));
    await settlePromises();
    const node = asked(cluster, 'lists');
    node.lists.at(-1)?.send(part('k1'));
    await settlePromises();
    node.kill();
    await cluster.time.settle(promise);
    assert.deepEqual([seen.length, end()], [1, 'well']);
  });

  it('fails instead of ending early if no node responds in time', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const { promise, end } = reader(client.list({}, { timeoutMs: 500 }));
    await settlePromises();
    cluster.node('a').kill();
    await cluster.time.settle(promise);
    const error = end();
    assert.ok(error instanceof QuorateError);
    assert.equal(error.code, 'NO_COORDINATOR');
    const controller = new AbortController();
    cluster.node('a').restart();
    await cluster.time.advance(5_000);
    const other = reader(client.list({}, { signal: controller.signal }));
    await settlePromises();
    controller.abort();
    await cluster.time.settle(other.promise);
    const cancelled = other.end();
    assert.ok(cancelled instanceof QuorateError);
    assert.equal(cancelled.code, 'CANCELLED');
  });

  it('applies backpressure and resumes if the node cuts off a slow consumer', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect({ isPipelining: false });
    const [node] = cluster.nodes.values();
    assert.ok(node);
    const listed = client.list({})[Symbol.asyncIterator]();
    const first = listed.next();
    await settlePromises();
    node.lists[0]?.send(part('k1'), part('k2'));
    await first;
    await cluster.time.advance(600_000);
    assert.deepEqual([node.lists[0]?.taken, node.lists[0]?.isCancelled], [1, false]);
    assert.equal((await cluster.time.settle(listed.next())).value?.key, 'k2');
    node.lists[0]?.fail(new QuorateError('OVERLOADED'));
    const third = listed.next();
    await cluster.time.advance(100);
    assert.deepEqual(node.lists[1]?.request.startAfterForm, { $case: 'startAfter', value: 'k2' });
    node.lists[1]?.send(part('k3'));
    assert.equal((await third).value?.key, 'k3');
    await listed.return?.();
    assert.equal(node.lists[1]?.isCancelled, true);
  });

  it('returns keys as text or bytes to match its arguments', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect({ isPipelining: false });
    const raw = { entries: [entry(Buffer.of(0xff))] };
    const asText = reader(client.list());
    const asBytes = reader(client.list({ prefix: new Uint8Array() }));
    await settlePromises();
    for (const answers of cluster.node('a').lists) {
      answers.send(part('k'), raw);
      answers.end();
    }
    await Promise.all([asText.promise, asBytes.promise]);
    const error = asText.end();
    assert.ok(error instanceof QuorateError);
    assert.match(error.message, /ff \(hexadecimal\) is not text: pass a binary range/);
    assert.deepEqual(
      asBytes.seen.map(({ key }) => key.toString()),
      [Buffer.from('k').toString(), Buffer.of(0xff).toString()],
    );
  });
});

describe('a watch', () => {
  for (const work of ['awaits', 'blocks'] as const) {
    it(`delivers its whole snapshot to a consumer that ${work} for 25 ms per key`, async () => {
      const cluster = new FakeCluster(['a']);
      const { time } = cluster;
      const client = await cluster.connect();
      const changes = Array.from({ length: 1_200 }, (_, index) => entry(`k${index}`));
      const types: string[] = [];
      let timerDelayMs = 0;
      const consume = async () => {
        for await (const { type } of client.watch({ includeCurrent: true })) {
          types.push(type);
          if (type !== 'put') return;
          const { nowMs } = time;
          time.at(nowMs, () => {
            timerDelayMs = Math.max(timerDelayMs, time.nowMs - nowMs);
          });
          if (work === 'awaits') await time.sleep(25);
          else time.skip(25);
        }
      };
      const consuming = consume();
      await settlePromises();
      const [stream] = cluster.node('a').watches;
      stream?.send(news({ changes }), news({ isCurrent: true, position: Buffer.from('here') }));
      await time.settle(consuming);
      await time.advance(0);
      assert.deepEqual(types, [...changes.map(() => 'put'), 'current']);
      assert.ok(timerDelayMs < 1_000, `pings were unanswered for ${timerDelayMs} ms`);
    });
  }

  it('resumes transparently on another node', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const { seen, end } = reader(client.watch({ prefix: 'k', includeCurrent: true }));
    await settlePromises();
    const first = asked(cluster, 'watches');
    const position = Buffer.from('here');
    first.watches[0]?.send(
      news({ changes: [entry('k1', '1')] }),
      news({ isCurrent: true, position: Buffer.from('earlier') }),
      news({ changes: [gone('k1')], position }),
    );
    await settlePromises();
    first.kill();
    await cluster.time.advance(100);
    const second = asked(cluster, 'watches');
    const request = second.watches.at(-1)?.request;
    assert.deepEqual([request?.position, request?.includeCurrent], [position, false]);
    second.watches.at(-1)?.send(news({ changes: [entry('k2', '2')], isCurrent: true, position }));
    await settlePromises();
    assert.deepEqual(spelled(seen), ['k1=1', 'current', 'k1 gone', 'k2=2']);
    assert.equal(end(), undefined);
  });

  it('emits restart when the node cannot determine the missed changes', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const { seen } = reader(client.watch());
    await settlePromises();
    const position = Buffer.from('here');
    const { watches } = cluster.node('a');
    watches[0]?.send(news({ isCurrent: true, position }));
    watches[0]?.send(news({ restart: true, changes: [entry('k', '1')] }));
    watches[0]?.send(news({ isCurrent: true, position }));
    await settlePromises();
    assert.deepEqual(spelled(seen), ['current', 'restart', 'k=1', 'current']);
  });

  it('emits restart if it fails before catching up, since keys may have been deleted', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const { seen } = reader(client.watch({ includeCurrent: true }));
    await settlePromises();
    const { watches } = cluster.node('a');
    watches[0]?.send(news({ changes: [entry('k1', '1')], position: Buffer.from('not yet') }));
    await settlePromises();
    watches[0]?.end();
    await cluster.time.advance(100);
    const { request } = watches[1] ?? assert.fail();
    assert.deepEqual([request.position.length, request.includeCurrent], [0, true]);
    watches[1]?.send(news({ isCurrent: true, position: Buffer.from('here') }));
    await settlePromises();
    assert.deepEqual(spelled(seen), ['k1=1', 'restart', 'current']);
  });

  it('retries indefinitely while no node responds', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const { seen, end } = reader(client.watch());
    await settlePromises();
    const position = Buffer.from('here');
    const node = cluster.node('a');
    node.watches[0]?.send(news({ isCurrent: true, position }));
    await settlePromises();
    node.kill();
    await cluster.time.advance(600_000);
    assert.equal(end(), undefined);
    node.restart();
    await cluster.time.advance(5_000);
    node.watches.at(-1)?.send(news({ changes: [entry('k', '2')], isCurrent: true, position }));
    await settlePromises();
    assert.deepEqual(spelled(seen), ['current', 'k=2']);
  });

  it('avoids a frozen node', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const frozen = cluster.node('a');
    frozen.freeze();
    // The client detects a frozen node only after sending it a call.
    client.put('7', 'x', { ifAbsent: true }).catch(() => undefined);
    await cluster.time.advance(1_000);
    for (let round = 0; round < 30; round++) void reader(client.watch()).promise;
    await settlePromises();
    assert.equal(frozen.watches.length, 0);
  });

  it('cancels its stream on abort, loop exit or client close', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const { watches } = cluster.node('a');
    const controller = new AbortController();
    const aborted = reader(client.watch({}, { signal: controller.signal }));
    const left = client.watch()[Symbol.asyncIterator]();
    const waiting = left.next();
    const closed = reader(client.watch());
    await settlePromises();
    controller.abort();
    await aborted.promise;
    assert.equal(aborted.end(), 'well');
    await left.return?.();
    assert.equal((await waiting).done, true);
    assert.deepEqual(
      watches.map(({ isCancelled }) => isCancelled),
      [true, true, false],
    );
    await cluster.time.settle(client.calls.close());
    await closed.promise;
    assert.deepEqual([closed.end(), watches[2]?.isCancelled], ['well', true]);
  });

  it('does not keep the process alive after close, even if its iterator was abandoned', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const next = client.watch()[Symbol.asyncIterator]().next();
    await settlePromises();
    cluster.node('a').watches[0]?.send(news({ isCurrent: true, position: Buffer.from('here') }));
    await next;
    await cluster.time.settle(client.calls.close());
    assert.equal(cluster.time.pending, 0);
  });

  it('retains its signal while running and removes its listeners afterwards', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const watchFor = (signal: AbortSignal) => {
      const kept = new WeakRef(signal);
      return { kept, reading: reader(client.watch({}, { signal })) };
    };
    // As with `AbortSignal.timeout()`, nothing else references the signal.
    const { kept, reading } = watchFor(new AbortController().signal);
    for (let round = 0; round < 3; round++) {
      await new Promise((resolve) => setImmediate(resolve));
      collectGarbage();
    }
    const signal = kept.deref();
    assert.ok(signal !== undefined, 'it is gone');
    await cluster.time.settle(client.calls.close());
    await reading.promise;
    assert.deepEqual(getEventListeners(signal, 'abort'), []);
  });

  it('fails on a non-retryable error', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const { promise, end } = reader(client.watch());
    await settlePromises();
    cluster.node('a').watches[0]?.fail(new QuorateError('UNIMPLEMENTED'));
    await promise;
    const error = end();
    assert.ok(error instanceof QuorateError);
    assert.equal(error.code, 'UNIMPLEMENTED');
  });
});
