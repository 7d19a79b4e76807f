import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import type { ConsistencyLevel } from '../../../../src/model/consistency-level.ts';
import { everything, rangeOfPrefix } from '../../../../src/model/key-range.ts';
import type { PackedRecord } from '../../../../src/model/packed-records.ts';
import { byteOrderedPartitioner, hashPartitioner } from '../../../../src/model/partitioner.ts';
import type { ListQuery } from '../../../../src/model/range-request.ts';
import type { KeyedRecord } from '../../../../src/model/versioned-value.ts';
import { rangeHandlers } from '../../../../src/server/handlers/range-handlers.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const all: ListQuery = {
  range: everything,
  limit: undefined,
  isKeysOnly: false,
  isReverse: false,
  level: 'QUORUM',
};

function put(
  cluster: SimulatedCluster,
  key: string,
  text: string | undefined,
  level: ConsistencyLevel = 'QUORUM',
): Promise<unknown> {
  const value = text === undefined ? undefined : textValue(text);
  const request = { key: encodeText(key), value, level, timeoutMs: 2_000, isExplained: false };
  return cluster.engine('replica0').parts.coordinator.write(request);
}

function putAll(cluster: SimulatedCluster, keys: readonly string[]): Promise<unknown> {
  return cluster.time.settle(Promise.all(keys.map((key) => put(cluster, key, `of ${key}`))));
}

async function collect<Entry>(parts: AsyncIterable<readonly Entry[]>): Promise<readonly Entry[]> {
  const found: Entry[] = [];
  for await (const part of parts) found.push(...part);
  return found;
}

function list(
  cluster: SimulatedCluster,
  query: Partial<ListQuery> = {},
  by = 'replica0',
): Promise<readonly PackedRecord[]> {
  const { coordinator } = cluster.engine(by).parts;
  return cluster.time.settle(collect(coordinator.list({ ...all, ...query })));
}

function textsOf(found: readonly KeyedRecord[]): readonly string[] {
  return found.map(({ key, record: { value } }) => {
    return `${Buffer.from(key)}=${value === undefined ? 'deleted' : textOf(value)}`;
  });
}

function keysOf(found: readonly KeyedRecord[]): readonly string[] {
  return found.map(({ key }) => Buffer.from(key).toString());
}

const many = Array.from({ length: 3_000 }, (_, index) => `k${String(index).padStart(5, '0')}`);

for (const partitioner of [hashPartitioner, byteOrderedPartitioner]) {
  for (const nodes of [3, 4, 7]) {
    describe(`a list on ${nodes} nodes with the ${partitioner.name} partitioner`, () => {
      it('returns every key once and in order, in both directions, up to its limit', async () => {
        const cluster = await SimulatedCluster.start({ nodes, partitioner });
        const keys = [...many, '7', '70', '255', 'a', 'z'].sort();
        await putAll(cluster, keys);
        for (const by of cluster.names) {
          assert.deepEqual(keysOf(await list(cluster, {}, by)), keys);
        }
        const backwards = keys.toReversed();
        assert.deepEqual(keysOf(await list(cluster, { isReverse: true })), backwards);
        for (const limit of [1, 10, 1_500]) {
          assert.deepEqual(keysOf(await list(cluster, { limit })), keys.slice(0, limit));
          const reverse = await list(cluster, { limit, isReverse: true });
          assert.deepEqual(keysOf(reverse), backwards.slice(0, limit));
        }
        const range = rangeOfPrefix(encodeText('k0012'));
        const within = keys.filter((key) => key.startsWith('k0012'));
        assert.deepEqual(keysOf(await list(cluster, { range })), within);
        assert.deepEqual(
          keysOf(await list(cluster, { range, isReverse: true })),
          within.toReversed(),
        );
      });
    });
  }
}

describe('a list', () => {
  it('omits deleted and expired keys, which a record scan includes', async () => {
    const cluster = await SimulatedCluster.start();
    await putAll(cluster, ['a', 'b', 'c']);
    await cluster.time.settle(put(cluster, 'b', undefined));
    const request = { key: encodeText('d'), value: textValue('soon'), level: 'QUORUM' } as const;
    const { coordinator } = cluster.engine('replica0').parts;
    await cluster.time.settle(
      coordinator.write({ ...request, ttlMs: 1_000, timeoutMs: 2_000, isExplained: false }),
    );
    assert.deepEqual(textsOf(await list(cluster)), ['a=of a', 'c=of c', 'd=soon']);
    await cluster.time.advance(1_001);
    assert.deepEqual(textsOf(await list(cluster)), ['a=of a', 'c=of c']);
    const records = await cluster.time.settle(collect(coordinator.records(everything)));
    assert.deepEqual(textsOf(records), ['a=of a', 'b=deleted', 'c=of c', 'd=soon']);
  });

  it('skips thousands of tombstones quickly, even with a small limit', async () => {
    const cluster = await SimulatedCluster.start();
    const deleted = many.slice(0, 2_000);
    await putAll(cluster, [...deleted, 'last']);
    await cluster.time.settle(Promise.all(deleted.map((key) => put(cluster, key, undefined))));
    const startMs = cluster.time.nowMs;
    assert.deepEqual(keysOf(await list(cluster, { limit: 1 })), ['last']);
    assert.ok(cluster.time.nowMs - startMs < 100, `${cluster.time.nowMs - startMs} ms`);
  });

  it('omits values in keys-only mode', async () => {
    const cluster = await SimulatedCluster.start();
    await putAll(cluster, ['a', 'b']);
    assert.deepEqual(textsOf(await list(cluster, { isKeysOnly: true })), ['a=', 'b=']);
  });

  it('completes a partial write before returning it', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'NONE' });
    await putAll(cluster, many.slice(0, 50));
    const key = encodeText('k00007');
    const [first = '', second = '', third = ''] = cluster.replicasOf(key);
    const newer = cluster.engine(first).parts.storage.get(key)?.version;
    assert.ok(newer !== undefined);
    const version = { clock: newer.clock + 1n, node: newer.node };
    await cluster.give(first, key, { version, value: textValue('newer') });
    const found = await list(cluster, {}, first);
    assert.equal(textsOf(found)[7], 'k00007=newer');
    const held = [first, second, third].filter((node) => {
      return cluster.engine(node).parts.storage.get(key)?.version.clock === version.clock;
    });
    assert.ok(held.length >= 2, `held by ${held}`);
  });

  it('includes keys that one of the queried replicas missed', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, mode: 'NONE' });
    cluster.kill('replica0');
    await cluster.time.advance(2_000);
    const write = (key: string) =>
      cluster.engine('replica1').parts.coordinator.write({
        ...{ key: encodeText(key), value: textValue(key), level: 'QUORUM' },
        ...{ timeoutMs: 2_000, isExplained: false },
      });
    await cluster.time.settle(Promise.all(many.map(write)));
    void cluster.boot('replica0');
    await cluster.time.advance(3_000);
    assert.deepEqual(keysOf(await list(cluster)), many);
    assert.deepEqual(keysOf(await list(cluster, { isReverse: true })), many.toReversed());
  });

  it('includes a key that is missing on one replica and corrupt on another', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, mode: 'NONE', isDurable: true });
    cluster.network.isolate('replica0');
    await cluster.time.advance(3_000);
    await cluster.put('replica1', 7, 'x');
    cluster.network.heal();
    await cluster.time.advance(3_000);
    cluster.disk('replica1').flipRecord(Uint8Array.of(7), 1);
    assert.deepEqual(textsOf(await list(cluster)), ['\u0007=x']);
  });

  it('includes a value that corruption has made look like a tombstone', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, mode: 'NONE', isDurable: true });
    await cluster.put('replica1', 7, '', 'ALL');
    await cluster.time.advance(3_000);
    // The flags precede the clock and the node's name; the lowest bit marks text.
    cluster.disk('replica0').flipRecord(Uint8Array.of(7), 1 + 8 + 1 + 'replica1'.length, 1);
    assert.deepEqual(textsOf(await list(cluster)), ['\u0007=']);
  });

  it('includes all earlier acknowledged writes despite a concurrent list of the same keys', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { coordinator } = cluster.engine('replica0').parts;
    cluster.network.delayMs = (from, to) => (from === 'replica0' || to === 'replica0' ? 10 : 1);
    const first = collect(coordinator.list(all));
    await cluster.time.advance(12);
    await cluster.put('replica1', 7, 'x');
    assert.deepEqual(textsOf(await list(cluster)), ['\u0007=x']);
    await cluster.time.settle(first);
  });

  it('continues when a node crashes, pauses or restarts', async () => {
    const cluster = await SimulatedCluster.start({ partitioner: hashPartitioner });
    await putAll(cluster, many);
    const { coordinator } = cluster.engine('replica0').parts;
    const parts = coordinator.list(all)[Symbol.asyncIterator]();
    const found: KeyedRecord[] = [];
    const next = async () => {
      const { value, done } = await cluster.time.settle(parts.next());
      if (done !== true) found.push(...value);
      return done !== true;
    };
    await next();
    cluster.kill('replica1');
    await next();
    void cluster.boot('replica1');
    await cluster.time.advance(3_000);
    await next();
    cluster.host('replica2').pause();
    while (await next());
    assert.deepEqual(keysOf(found), many);
  });

  it('fails with NOT_ENOUGH_REPLICAS if too few nodes are up for its level', async () => {
    const cluster = await SimulatedCluster.start();
    await putAll(cluster, ['a']);
    for (const node of ['replica1', 'replica2']) cluster.kill(node);
    await cluster.time.advance(3_000);
    await assert.rejects(list(cluster), { code: 'NOT_ENOUGH_REPLICAS' });
    assert.deepEqual(keysOf(await list(cluster, { level: 'ONE' })), ['a']);
    await assert.rejects(list(cluster, { level: 'THREE' }), { code: 'NOT_ENOUGH_REPLICAS' });
  });

  it('reads large values in small batches', async () => {
    const cluster = await SimulatedCluster.start();
    const keys = many.slice(0, 24);
    const text = 'x'.repeat(1024 * 1024);
    for (const key of keys) await cluster.time.settle(put(cluster, key, text));
    const { coordinator } = cluster.engine('replica0').parts;
    const sizes: number[] = [];
    const read = async () => {
      for await (const part of coordinator.list(all)) sizes.push(part.length);
    };
    await cluster.time.settle(read());
    assert.equal(
      sizes.reduce((sum, size) => sum + size),
      keys.length,
    );
    assert.ok(Math.max(...sizes) <= 2, `${sizes}`);
  });

  it('stops on cancellation even while skipping tombstones', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const deleted = many.slice(0, 2_000);
    await putAll(cluster, [...deleted, 'last']);
    await cluster.time.settle(Promise.all(deleted.map((key) => put(cluster, key, undefined))));
    const handlers = rangeHandlers(cluster.engine('replica0').parts);
    const parts = handlers.list(all, { onCancel: (cancel) => cancel(), caller: undefined });
    const entries = (async () => {
      const found: unknown[] = [];
      for await (const part of parts) found.push(...part.entries);
      return found;
    })();
    assert.deepEqual(await cluster.time.settle(entries), []);
  });

  it('makes progress through tombstones with many concurrent lists', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    await putAll(cluster, many);
    const deleted = many.slice(0, 1_200);
    await cluster.time.settle(Promise.all(deleted.map((key) => put(cluster, key, undefined))));
    const { coordinator } = cluster.engine('replica0').parts;
    const lists = Array.from({ length: 20 }, () => collect(coordinator.list(all)));
    for (const found of await cluster.time.settle(Promise.all(lists))) {
      assert.deepEqual(keysOf(found), many.slice(1_200));
    }
  });
});
