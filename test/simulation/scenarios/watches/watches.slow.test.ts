import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { type KeyRange, rangeOfKey } from '../../../../src/model/key-range.ts';
import { evenOwners } from '../../../../src/model/ring.ts';
import { testSeed } from '../../../support/seed.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
  textValue,
} from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';
import { WatchingClient } from '../../../support/workloads/watching-client.ts';

const everything: KeyRange = { start: new Uint8Array(), end: undefined };

/** A cluster with a client that watches through one of its nodes. */
async function watched(
  options: SimulatedClusterOptions & { readonly by?: string; readonly range?: KeyRange } = {},
) {
  const { by = 'replica3', range = everything } = options;
  const cluster = await SimulatedCluster.start(options);
  const client = new WatchingClient(cluster, new SeededRandom(testSeed), { range });
  client.next = by;
  void client.run();
  await cluster.time.until(() => client.isCurrent);
  return { cluster, client };
}

describe('a watch', () => {
  it('reports puts, deletes and expiries promptly', async () => {
    const { cluster, client } = await watched();
    await cluster.put('replica0', 7, 'one');
    await cluster.time.advance(50);
    await cluster.put('replica1', 7, 'two');
    await cluster.time.advance(50);
    await cluster.delete('replica2', 7);
    await cluster.putFor(1_000, 'replica0', 8, 'short');
    await cluster.time.advance(50);
    assert.deepEqual(client.told, ['07=one', '07=two', '07=gone', '08=short']);
    await cluster.time.advance(1_000);
    assert.deepEqual(client.told.slice(4), ['08=gone']);
    assert.deepEqual(client.problems, []);
  });

  it('reports only keys in its range', async () => {
    const { cluster, client } = await watched({ range: rangeOfKey(Uint8Array.of(7)) });
    for (const key of [6, 7, 8]) await cluster.put('replica0', key, 'x');
    await cluster.time.advance(50);
    assert.deepEqual(client.told, ['07=x']);
  });

  it('resumes on another node after a crash without missing events', async () => {
    const { cluster, client } = await watched({ by: 'replica0' });
    await cluster.put('replica1', 7, 'before');
    await cluster.time.advance(50);
    cluster.kill('replica0');
    await cluster.put('replica1', 7, 'meanwhile');
    await cluster.delete('replica1', 200);
    await cluster.time.advance(5_000);
    assert.deepEqual(client.told.toSorted(), ['07=before', '07=meanwhile', 'c8=gone']);
    assert.equal(client.restarts, 0);
  });

  it('resumes on another node immediately after a graceful shutdown', async () => {
    const { cluster, client } = await watched({ by: 'replica0' });
    const stopped = cluster.stopNode('replica0');
    await cluster.time.advance(200);
    await cluster.put('replica1', 7, 'x');
    await cluster.time.until(() => client.told.length > 0, 100);
    await cluster.time.settle(stopped);
    assert.deepEqual([client.told, client.restarts], [['07=x'], 0]);
  });

  it('reports keys that expired while the client was disconnected', async () => {
    const { cluster, client } = await watched({ by: 'replica0' });
    await cluster.putFor(1_000, 'replica1', 7, 'short');
    await cluster.time.advance(50);
    const others = ['replica1', 'replica2', 'replica3'];
    cluster.kill('replica0');
    for (const node of others) cluster.host(node).pause();
    await cluster.time.advance(1_100);
    for (const node of others) cluster.host(node).resume();
    await cluster.time.advance(3_000);
    assert.deepEqual([client.told, client.restarts], [['07=short', '07=gone'], 0]);
  });

  it('is rejected beyond 1,000 watched keys, and frees its resources when cancelled', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 1 });
    const { watches } = cluster.engine('replica0').parts;
    const cancels: (() => void)[] = [];
    const opened: AsyncIterator<unknown>[] = [];
    const open = (key: string) => {
      const query = { range: rangeOfKey(encodeText(key)), includesCurrent: false };
      const watch = watches.watch({ ...query, position: undefined }, (cancel) =>
        cancels.push(cancel),
      );
      const batches = watch[Symbol.asyncIterator]();
      opened.push(batches);
      return batches.next();
    };
    const first = Array.from({ length: 1_000 }, (_, index) => open(`key ${index}`));
    await assert.rejects(open('one more'), { code: 'OVERLOADED' });
    const batches = await cluster.time.settle(Promise.all(first));
    assert.ok(batches.every(({ value }) => value?.isCurrent));
    assert.equal(watches.count, 1_000);
    for (const cancel of cancels) cancel();
    await cluster.time.settle(Promise.all(opened.slice(0, 1_000).map((watch) => watch.next())));
    assert.equal(watches.count, 0);
    // Ranges with no watchers left, such as a lock's after the wait, no longer count toward the
    // limit.
    await cluster.time.settle(open('one more'));
  });

  it('leaves no timer behind on a stopped node', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 1 });
    const engine = cluster.engine('replica0');
    const query = {
      range: rangeOfKey(encodeText('a')),
      includesCurrent: false,
      position: undefined,
    };
    const watch = engine.parts.watches.watch(query)[Symbol.asyncIterator]();
    await cluster.time.settle(watch.next());
    await watch.return?.();
    const pending = cluster.time.pending;
    engine.parts.watches.stop();
    // One timer checks the ranges, and one would end the idle range.
    assert.equal(pending - cluster.time.pending, 2);
  });

  it('restarts from the current state when the replicas have lost their change history', async () => {
    const { cluster, client } = await watched({ by: 'replica0', nodes: 3, isDurable: true });
    for (const key of [7, 8, 9]) await cluster.put('replica1', key, 'one');
    await cluster.time.advance(50);
    for (const node of cluster.names) cluster.kill(node);
    const booted = Promise.all(cluster.names.map((node) => cluster.boot(node)));
    await cluster.time.settle(booted);
    // These events may arrive before the node detects that the history is lost.
    for (let count = 0; count < 50; count++) await cluster.put('replica1', 7, `${count}`);
    await cluster.delete('replica1', 8);
    await cluster.time.until(() => client.isCurrent);
    await cluster.time.advance(50);
    assert.equal(client.restarts, 1);
    const texts = [...client.seen].map(([key, { text }]) => `${key}=${text ?? 'gone'}`);
    assert.deepEqual(
      texts.toSorted().filter((text) => text !== '08=gone'),
      ['07=49', '09=one'],
    );
  });

  it('continues when its keys move to other replicas', async () => {
    const range = rangeOfKey(Uint8Array.of(7));
    const { cluster, client } = await watched({ nodes: 6, isDurable: true, range });
    await cluster.put('replica0', 7, 'old');
    const [first, second, third, ...others] = cluster.names as [string, string, string];
    const turned = evenOwners([...others, first, second, third]);
    await cluster.time.settle(cluster.changeRing('replica1', () => turned));
    await cluster.time.until(() => cluster.ring.change === undefined, 120_000, 100);
    assert.deepEqual(cluster.replicasOf(range.start), others);
    await cluster.put('replica0', 7, 'new');
    await cluster.time.advance(50);
    assert.deepEqual(client.told, ['07=old', '07=new']);
  });

  it('reports conditional writes', async () => {
    const { cluster, client } = await watched();
    for (let count = 0; count < 3; count++) {
      await cluster.writeIf('replica0', 7, { kind: 'add', by: 1n });
      await cluster.time.advance(50);
    }
    assert.deepEqual(client.told, ['07=1', '07=2', '07=3']);
  });

  it('reports a partial write only after a majority holds it', async () => {
    const { cluster, client } = await watched();
    for (const other of ['replica1', 'replica2']) cluster.network.cut('replica0', other);
    await cluster.put('replica0', 7, 'alone', 'ONE');
    await cluster.time.until(() => client.told.length > 0);
    const holders = cluster.names.filter((node) => cluster.held(node, 7) === 'alone');
    assert.deepEqual(holders, ['replica0', 'replica1', 'replica2']);
  });

  it('finds a write whose only surviving replica has restarted', async () => {
    const { cluster, client } = await watched({ isDurable: true });
    await separate(cluster);
    await cluster.put('replica2', 7, 'x');
    cluster.kill('replica2');
    cluster.kill('replica1');
    await reunite(cluster);
    await cluster.time.until(() => client.told.length > 0, 5_000);
    assert.deepEqual(client.told, ['07=x']);
  });

  it('does not reuse a change position after a replica restarts', async () => {
    const { cluster, client } = await watched({ isDurable: true });
    for (let count = 0; count < 3; count++) await cluster.put('replica0', 9, 'before');
    await cluster.time.advance(50);
    await separate(cluster);
    cluster.kill('replica1');
    await cluster.time.settle(cluster.boot('replica1'));
    await cluster.put('replica2', 7, 'x');
    for (let count = 0; count < 5; count++) await cluster.put('replica2', 8, 'after');
    cluster.kill('replica2');
    await reunite(cluster);
    await cluster.time.until(() => client.seen.has('08'), 5_000);
    await cluster.time.advance(50);
    assert.equal(client.seen.get('07')?.text, 'x');
  });

  it('queries a majority for events that a client missed', async () => {
    const range = rangeOfKey(Uint8Array.of(7));
    const { cluster, client } = await watched({ range, mode: 'READ-REPAIR' });
    for (const other of ['replica1', 'replica2']) cluster.network.cut(other, 'replica3');
    cluster.network.cut('replica1', 'replica0');
    await cluster.put('replica1', 7, 'x');
    cluster.network.reset('replica1', 'replica0', 0);
    cluster.network.heal();
    // Replica 0 missed the write and responds long before the replicas that have it.
    cluster.network.delayMs = (from) => (from === 'replica0' ? 1 : 50);
    client.next = 'replica0';
    cluster.kill('replica3');
    // The client reconnects after a random delay.
    await cluster.time.until(() => !client.isCurrent, 1_000, 1);
    await cluster.time.until(() => client.isCurrent, 10_000);
    assert.deepEqual([client.told, client.restarts], [['07=x'], 0]);
  });

  it('resumes from before any undelivered change', async () => {
    const { cluster, client } = await watched();
    const other = new WatchingClient(cluster, new SeededRandom(testSeed), { range: everything });
    other.next = 'replica1';
    void other.run();
    await cluster.time.until(() => other.isCurrent);
    // Replica 3 is notified of both writes, but must fetch the first value from another node.
    cluster.network.delayMs = (from) => (from === 'replica3' ? 200 : 1);
    for (const key of [7, 200]) {
      void cluster.startWrite('replica0', key, textValue('x'), 'QUORUM', 2_000);
    }
    await cluster.time.until(() => client.told.length > 0);
    client.next = 'replica1';
    cluster.kill('replica3');
    await cluster.time.until(() => other.seen.has('07'));
    await cluster.time.advance(1_000);
    assert.deepEqual([client.seen.get('07')?.text, client.restarts], ['x', 0]);
  });

  it('reports a key as deleted once no replica lists it', async () => {
    const { cluster, client } = await watched({ isDurable: true });
    const { version } = await cluster.put('replica0', 7, 'x');
    await cluster.time.advance(50);
    const replicas = cluster.replicasOf(Uint8Array.of(7));
    for (const node of replicas) {
      // Simulate a delete whose tombstone has been garbage-collected.
      const { gcThresholds, storage } = cluster.engine(node).parts;
      await cluster.time.settle(storage.remove([{ key: Uint8Array.of(7), version }]));
      await cluster.time.settle(gcThresholds.setClosedTimestamps([7], () => version.clock + 1n));
      await cluster.time.settle(gcThresholds.raise([7], () => version.clock + 1n));
    }
    for (const node of replicas) {
      cluster.kill(node);
      await cluster.time.settle(cluster.boot(node));
    }
    await cluster.time.advance(2_000);
    assert.deepEqual(client.told, ['07=x', '07=gone']);
  });
});

/** Partitions replicas 1 and 2 from replicas 0 and 3. */
async function separate(cluster: SimulatedCluster): Promise<void> {
  for (const one of ['replica1', 'replica2']) {
    for (const other of ['replica0', 'replica3']) {
      cluster.network.cut(one, other);
      cluster.network.cut(other, one);
    }
  }
  await cluster.time.advance(50);
}

/** Ends the partition and restarts replica 1. Replica 2 stays down. */
async function reunite(cluster: SimulatedCluster): Promise<void> {
  cluster.network.heal();
  if (!cluster.isUp('replica1')) await cluster.time.settle(cluster.boot('replica1'));
}
