import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { rangeOfPrefix } from '../../../../src/model/key-range.ts';
import { RecordPacker } from '../../../../src/model/packed-records.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';
import { countScanned, firstKey, firstKeys } from '../../../support/workloads/queue-head.ts';
import { numberedKeys, storeKeys } from '../../../support/workloads/stored-keys.ts';

const minuteMs = 60_000;

function start(options: SimulatedClusterOptions = {}): Promise<SimulatedCluster> {
  return SimulatedCluster.start({ nodes: 3, partitioner: hashPartitioner, ...options });
}

function stored(cluster: SimulatedCluster, prefix: string): number {
  const range = rangeOfPrefix(encodeText(prefix));
  const counts = cluster.names.map(
    (node) => cluster.engine(node).parts.storage.keys(range, 1e6).length,
  );
  return Math.max(...counts);
}

describe('deleted keys', () => {
  it('are scanned once per replica and are not sent to the coordinator', async (context) => {
    const cluster = await start();
    await storeKeys(cluster, numberedKeys('job:', 10_000), undefined);
    await storeKeys(cluster, ['job:next'], 'x');
    const client = await cluster.time.settle(connectClient(cluster));
    const sent = context.mock.method(RecordPacker.prototype, 'add');
    const scanned = await countScanned(cluster, async () => {
      assert.deepEqual(await firstKeys(client, 'job:'), ['job:next', 'job:next']);
    });
    assert.ok(sent.mock.callCount() <= 5, `${sent.mock.callCount()} records were sent`);
    // The list reads two replicas, and the watch three.
    assert.ok(scanned > 10_000 && scanned <= 5 * 10_010, `${scanned} records were scanned`);
  });

  it('and expired keys do not shorten a page', async (context) => {
    const cluster = await start();
    const client = await cluster.time.settle(connectClient(cluster));
    const puts = numberedKeys('s:', 200).map((key) => client.put(key, 'x', { ttlMs: 1_000 }));
    await cluster.time.settle(Promise.all([...puts, client.put('s:z', 'x', { ttlMs: 9_000 })]));
    await cluster.time.advance(2_000);
    const sent = context.mock.method(RecordPacker.prototype, 'add');
    const key = await cluster.time.settle(firstKey(client.list({ prefix: 's:', limit: 1 })));
    assert.deepEqual([key, sent.mock.callCount()], ['s:z', 1]);
  });

  for (const nodes of [3, 5]) {
    it(`never return from a replica that missed the deletes, among ${nodes} nodes`, async () => {
      for (const coordinator of ['replica0', 'replica1']) {
        for (const way of ['list', 'reverse', 'watch'] as const) {
          const cluster = await start({ nodes, mode: 'NONE' });
          const deleted = numberedKeys('job:', 300);
          await storeKeys(cluster, [...deleted, 'job:000150+'], 'x');
          await storeKeys(cluster, deleted, undefined, 'replica0');
          await cluster.time.advance(1_000);
          const client = await cluster.time.settle(connectClient(cluster, { coordinator }));
          const found: unknown[] = [];
          const read = async () => {
            const items =
              way === 'watch'
                ? client.watch({ prefix: 'job:', includeCurrent: true })
                : client.list({ prefix: 'job:', reverse: way === 'reverse' });
            for await (const item of items) if ('key' in item) found.push(item.key);
          };
          await Promise.all([read(), cluster.time.advance(3_000).then(() => client.close())]);
          assert.deepEqual(found, ['job:000150+'], `${way} via ${coordinator}`);
        }
      }
    });
  }

  it('cause no events when a replica that missed the deletes returns', async () => {
    const cluster = await start({ isDurable: true });
    const { time } = cluster;
    const client = await time.settle(connectClient(cluster, { coordinator: 'replica1' }));
    const keys = numberedKeys('job:', 50);
    await storeKeys(cluster, keys, 'x');
    cluster.kill('replica0');
    await time.settle(Promise.all([...keys.map((key) => client.delete(key)), time.sleep(3_000)]));
    const types: string[] = [];
    const watching = (async () => {
      for await (const { type } of client.watch({ prefix: 'job:' })) types.push(type);
    })();
    await time.advance(500);
    await time.settle(Promise.all([cluster.boot('replica0'), time.sleep(10_000)]));
    await time.settle(Promise.all([client.close(), watching]));
    assert.deepEqual([types, cluster.owesNothing()], [['current'], true]);
  });

  it('stay deleted for later reads once a list has skipped a partial delete', async () => {
    const cluster = await start({ mode: 'NONE' });
    await storeKeys(cluster, ['job:1'], 'x', 'replica1');
    const record = cluster.engine('replica0').parts.storage.get(encodeText('job:1'));
    const version = { clock: (record?.version.clock ?? 0n) + 2n, node: 'replica0' };
    await cluster.give('replica0', encodeText('job:1'), { version, value: undefined });
    cluster.host('replica2').pause();
    await cluster.time.advance(2_000);
    const client = await cluster.time.settle(connectClient(cluster, { coordinator: 'replica1' }));
    assert.equal(await cluster.time.settle(firstKey(client.list({ prefix: 'job:' }))), undefined);
    cluster.kill('replica0');
    cluster.host('replica2').resume();
    await cluster.time.advance(3_000);
    assert.equal(await cluster.time.settle(client.get('job:1')), undefined);
  });
});

describe('tombstones that are a quarter of an hour old', () => {
  async function aged(
    deleted: readonly string[],
    options: SimulatedClusterOptions = {},
  ): Promise<number> {
    const cluster = await start({ isDurable: true, ...options });
    const live = numberedKeys('user:', 2_000);
    await storeKeys(cluster, live, 'x');
    await storeKeys(cluster, deleted, undefined);
    cluster.time.skip(15 * minuteMs, 2_000);
    await cluster.time.advance(80_000);
    assert.equal(
      stored(cluster, 'user:0'),
      live.length + deleted.filter((key) => key > 'u').length,
    );
    return stored(cluster, '') - live.length;
  }

  it('are collected where they outnumber live keys, however many there are elsewhere', async () => {
    assert.equal(await aged(numberedKeys('job:', 600)), 0);
  });

  it('are kept where live keys outnumber them', async () => {
    assert.equal(await aged(numberedKeys('user:', 600).map((key) => `${key}+`)), 600);
  });

  it('are kept if --tombstone-age is set, even to its default', async () => {
    const tombstoneAgeMs = 10 * 24 * 60 * minuteMs;
    assert.equal(await aged(numberedKeys('job:', 600), { tombstoneAgeMs }), 600);
  });
});
