import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything } from '../../../../src/model/key-range.ts';
import { assertOwned } from '../../../support/runtime/retained-bytes.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const unchangedKey = 9;

describe('paused watches', () => {
  it('share one copy of each change, which owns the bytes of its key and value', async () => {
    const cluster = await SimulatedCluster.start();
    const { time } = cluster;
    const query = { range: everything, includesCurrent: false, position: undefined };
    const { watches } = cluster.engine('replica0').parts;
    const paused = [0, 1].map(() => watches.watch(query)[Symbol.asyncIterator]());
    const next = () => time.settle(Promise.all(paused.map((watch) => watch.next())));
    await next();
    // The node is a replica of only some of these keys. Values with a TTL need a QUORUM read.
    for (const key of [0, 64, 128, 192]) {
      await cluster.put('replica1', key, 'lasting');
      await cluster.putFor(60_000, 'replica1', key + 1, 'expiring');
    }
    await cluster.delete('replica1', 2);
    await time.advance(500);
    const [first = [], second = []] = (await next()).map((result) =>
      result.done ? [] : result.value.changes,
    );
    assert.equal(first.length, 9);
    for (const [index, change] of first.entries()) {
      assert.equal(second[index], change);
      assertOwned(change.key, 'a key');
      if (change.record?.value) assertOwned(change.record.value.bytes, 'a value');
    }
  });

  /** Each round deletes one key and writes others while the watch is paused, and then reads one batch. */
  async function readAfter(...rounds: readonly { keys: number; valueBytes: number }[]) {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { time } = cluster;
    await cluster.put('replica1', unchangedKey, 'old');
    for (const round of rounds.keys()) await cluster.put('replica1', round, 'old');
    const query = { range: everything, includesCurrent: false, position: undefined };
    const watch = cluster.engine('replica0').parts.watches.watch(query)[Symbol.asyncIterator]();
    const seen = { restarts: 0, puts: new Set<number>(), deletes: new Set<number>() };
    const read = async () => {
      const result = await time.settle(watch.next());
      assert.ok(!result.done);
      if (result.value.isRestart) seen.restarts++;
      for (const { key, record } of result.value.changes)
        (record?.value ? seen.puts : seen.deletes).add(Buffer.from(key).readUInt8());
      return result.value.isCurrent;
    };
    assert.equal(await read(), true);
    for (const [round, { keys, valueBytes }] of rounds.entries()) {
      await cluster.delete('replica1', round);
      for (let number = 0; number < keys; number++)
        await cluster.put('replica1', 10 + round * keys + number, 'x'.repeat(valueBytes));
      await time.advance(500);
      assert.equal(await read(), false);
    }
    for (let reads = 0; !(await read()); reads++) assert.ok(reads < 200, 'the watch catches up');
    return seen;
  }

  /** Keys and values that fit into 8 MiB only without their objects. */
  const manyChanges = { keys: 100, valueBytes: 83_500 };

  it('resume without a restart if only the objects of their changes overflow', async () => {
    const { restarts, puts, deletes } = await readAfter(manyChanges);
    assert.deepEqual([restarts, puts.size, [...deletes]], [0, 100, [0]]);
  });

  it('restart instead of repeating a catch-up that overflowed', async () => {
    const { restarts, puts } = await readAfter(manyChanges, manyChanges);
    assert.deepEqual([restarts, puts.size, puts.has(unchangedKey)], [1, 201, true]);
  });

  it('restart if keys and values overflow', async () => {
    const { restarts, puts } = await readAfter({ keys: 12, valueBytes: 1_000_000 });
    assert.deepEqual([restarts, puts.size, puts.has(unchangedKey)], [1, 13, true]);
  });
});
