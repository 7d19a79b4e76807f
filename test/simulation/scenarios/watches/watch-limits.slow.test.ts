import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { rangeOfPrefix } from '../../../../src/model/key-range.ts';
import { RecordPacker } from '../../../../src/model/packed-records.ts';
import type { WatchEvents } from '../../../../src/model/range-request.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { firstKey } from '../../../support/workloads/queue-head.ts';
import { ReturningWatcher } from '../../../support/workloads/returning-watcher.ts';
import { numberedKeys, storeKeys } from '../../../support/workloads/stored-keys.ts';

/** Leaves 1 MiB for watches, which is about 8,000 short keys. */
const memoryBytes = 5 * 1024 * 1024;
const key = 'k'.charCodeAt(0);

/** Opens a watch on replica0 and collects its messages. */
function open(cluster: SimulatedCluster, prefix: string, position?: Uint8Array) {
  const messages: WatchEvents[] = [];
  const watch = { messages, error: undefined as string | undefined, cancel: () => {} };
  const query = { range: rangeOfPrefix(encodeText(prefix)), includesCurrent: true, position };
  const events = cluster.engine('replica0').parts.watches.watch(query, (cancel) => {
    watch.cancel = cancel;
  });
  (async () => {
    for await (const message of events) messages.push(message);
  })().catch((error: unknown) => {
    watch.error = QuorateError.from(error).code;
  });
  return watch;
}

const keysOf = ({ messages }: { messages: WatchEvents[] }) =>
  messages.flatMap(({ changes }) => changes).length;

describe('the memory quota of watches', () => {
  it('refuses a range that cannot fit, after one page, and keeps other watches', async (context) => {
    const cluster = await SimulatedCluster.start({ nodes: 3, memoryBytes });
    await storeKeys(cluster, numberedKeys('large', 10_000), 'x');
    await storeKeys(cluster, numberedKeys('large!', 8_000), undefined);
    const small = open(cluster, 'k');
    const compared = context.mock.method(RecordPacker.prototype, 'addOutline');
    const large = open(cluster, 'large');
    await cluster.time.advance(400);
    assert.deepEqual([large.error, large.messages], ['INVALID_ARGUMENT', []]);
    assert.equal(compared.mock.callCount(), 1_000);
    await cluster.put('replica1', key, 'x');
    await cluster.time.advance(100);
    assert.deepEqual([small.error, keysOf(small)], [undefined, 1]);
  });

  it('admits a range that exceeds the quota only on a stale replica', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, memoryBytes: 9 * memoryBytes });
    const keys = numberedKeys('x'.repeat(1_000), 9_000);
    await storeKeys(cluster, keys, 'x');
    await storeKeys(cluster, keys.slice(300), undefined, 'replica0');
    const watch = open(cluster, 'x');
    await cluster.time.until(() => watch.error !== undefined || keysOf(watch) === 300);
    assert.equal(watch.error, undefined);
  });

  it('refuses the newer of two ranges, and admits it once the other has closed', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, memoryBytes });
    await storeKeys(cluster, [...numberedKeys('a', 5_500), ...numberedKeys('b', 3_500)], 'x');
    const first = open(cluster, 'a');
    await cluster.time.advance(1_000);
    const second = open(cluster, 'b');
    await cluster.time.advance(1_000);
    assert.deepEqual([first.error, keysOf(first), second.error], [undefined, 5_500, 'OVERLOADED']);
    first.cancel();
    await cluster.time.advance(10);
    const third = open(cluster, 'b');
    await cluster.time.advance(1_000);
    assert.deepEqual([third.error, keysOf(third)], [undefined, 3_500]);
  });

  it('refuses further watchers without ending those that filled it, and leaks nothing', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, memoryBytes });
    const counts: number[] = [];
    for (let round = 0; round < 2; round++) {
      const watches = Array.from({ length: 300 }, () => open(cluster, 'k'));
      await cluster.time.advance(100);
      await cluster.put('replica1', key, `${round}`);
      await cluster.time.advance(2_000);
      const admitted = watches.filter(({ error }) => error === undefined);
      assert.ok(admitted.every((watch) => keysOf(watch) === round + 1));
      counts.push(admitted.length);
      for (const { cancel } of watches) cancel();
      await cluster.time.advance(11_000);
    }
    assert.ok(
      counts[0] === counts[1] && (counts[0] ?? 0) > 50 && (counts[0] ?? 0) < 300,
      `${counts}`,
    );
  });

  it('makes the typed client give up once every node has refused', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, memoryBytes: 1 });
    const client = await cluster.time.settle(connectClient(cluster));
    const first = cluster.time.settle(firstKey(client.watch({ prefix: 'k' })), 3_000);
    await assert.rejects(first, { code: 'OVERLOADED', message: /for watches/ });
  });
});

describe('a watcher that resumes after many large values changed', () => {
  it('receives them all without a restart', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const watcher = new ReturningWatcher('');
    await cluster.time.settle(watcher.catchUp(cluster.engine('replica0')));
    for (let at = 0; at < 64; at++) await cluster.put('replica0', at, 'x'.repeat(300_000));
    await cluster.time.settle(watcher.catchUp(cluster.engine('replica1')));
    assert.deepEqual([watcher.values.size, watcher.restarts], [64, 0]);
  });
});

describe('the watchers of one range', () => {
  it('get no message when others open, resume or close', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const early = open(cluster, 'k');
    await cluster.time.advance(100);
    const position = early.messages.at(-1)?.position;
    early.cancel();
    await cluster.time.advance(11_000);
    await cluster.put('replica1', key, 'x');
    const watches: ReturnType<typeof open>[] = [];
    for (let count = 0; count < 60; count++) {
      watches.push(open(cluster, 'k', count % 2 === 0 ? undefined : position));
      await cluster.time.advance(50);
      if (count % 3 === 0) watches.at(-1)?.cancel();
    }
    for (const watch of watches) {
      assert.equal(keysOf(watch), 1);
      assert.ok(watch.messages.length <= 2 && !watch.messages.some(({ isRestart }) => isRestart));
    }
  });
});
