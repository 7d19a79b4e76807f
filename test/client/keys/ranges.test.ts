/** Lists and watches of the typed client over nodes that do as they are told, in virtual time. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { describe, it } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type {
  KeyValue,
  ListResponse,
  WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { Change } from '../../../src/client/keys/range-options.ts';
import { FakeCluster, type FakeNode } from '../../support/fake-cluster.ts';
import { settlePromises } from '../../support/simulated-time.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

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

/** What a loop has got, and how it has ended. */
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

/** The one node at which a list or watch is under way. */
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

describe('a list', () => {
  it('goes on behind its last key at another node when it loses one', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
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

  it('is complete with its last wanted key, also if the node is lost right then', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const { seen, promise, end } = reader(client.list({ limit: 1 }));
    await settlePromises();
    const node = asked(cluster, 'lists');
    node.lists.at(-1)?.send(part('k1'));
    await settlePromises();
    node.kill();
    await cluster.time.settle(promise);
    assert.deepEqual([seen.length, end()], [1, 'well']);
  });

  it('fails if no node answers in time, and is never taken for complete', async () => {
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

  it('holds the node back while the loop is busy, and lets go of it if that takes long', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const [node] = cluster.nodes.values();
    assert.ok(node);
    const listed = client.list({})[Symbol.asyncIterator]();
    const first = listed.next();
    await settlePromises();
    node.lists[0]?.send(part('k1'), part('k2'), part('k3'));
    await first;
    await cluster.time.advance(10_000);
    assert.deepEqual([node.lists[0]?.taken, node.lists[0]?.isCancelled], [1, false]);
    await cluster.time.advance(15_000);
    assert.equal(node.lists[0]?.isCancelled, true);
    const second = listed.next();
    await settlePromises();
    assert.deepEqual(node.lists[1]?.request.startAfterForm, { $case: 'startAfter', value: 'k1' });
    node.lists[1]?.send(part('k2'));
    const { value } = await second;
    assert.equal(value?.key, 'k2');
    await listed.return?.();
    assert.equal(node.lists[1]?.isCancelled, true);
  });

  it('names keys as it was asked: as text, or as bytes', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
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
    assert.match(error.message, /ff \(hexadecimal\) is not text: name the keys in bytes/);
    assert.deepEqual(
      asBytes.seen.map(({ key }) => key.toString()),
      [Buffer.from('k').toString(), Buffer.of(0xff).toString()],
    );
  });
});

describe('a watch', () => {
  it('goes on where it was at another node, and tells nothing of it', async () => {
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

  it('says restart when a node cannot know what was missed', async () => {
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

  it('says restart when it is lost before it is current, since keys may have gone', async () => {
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

  it('waits for as long as no node answers', async () => {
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

  it('does not begin at a node that is frozen, where it would hear nothing', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const frozen = cluster.node('a');
    frozen.freeze();
    // It has to be asked for something before anybody can know.
    client.put('7', 'x', { ifAbsent: true }).catch(() => undefined);
    await cluster.time.advance(1_000);
    for (let round = 0; round < 30; round++) void reader(client.watch()).promise;
    await settlePromises();
    assert.equal(frozen.watches.length, 0);
  });

  it('ends at the node when its signal is aborted, its loop is left, or the client closes', async () => {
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

  it('keeps no process alive whose client is closed, also if its loop was just forgotten', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const next = client.watch()[Symbol.asyncIterator]().next();
    await settlePromises();
    cluster.node('a').watches[0]?.send(news({ isCurrent: true, position: Buffer.from('here') }));
    await next;
    await cluster.time.settle(client.calls.close());
    assert.equal(cluster.time.pending, 0);
  });

  it('keeps its signal for as long as it lasts, and leaves nothing behind in it', async () => {
    const cluster = new FakeCluster(['a']);
    const client = await cluster.connect();
    const watchFor = (signal: AbortSignal) => {
      const kept = new WeakRef(signal);
      return { kept, reading: reader(client.watch({}, { signal })) };
    };
    // As with `AbortSignal.timeout()`, nobody else has it.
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

  it('ends with an error that no other node can help', async () => {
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
