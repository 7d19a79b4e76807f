import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything } from '../../../../src/model/key-range.ts';
import { decodePosition, lostPosition } from '../../../../src/server/watch/watch-position.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';
import { ReturningWatcher } from '../../../support/workloads/returning-watcher.ts';
import { WatchingClient } from '../../../support/workloads/watching-client.ts';

/** A client that has received key 7, which has a TTL, from replica0 and fails over to replica1. */
async function watchExpiring(ttlMs: number) {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  await cluster.putFor(ttlMs, 'replica1', 7, 'live');
  const client = new WatchingClient(cluster, new SeededRandom(testSeed), { range: everything });
  client.next = 'replica0';
  void client.run();
  const sees = (text: string | undefined, withinMs: number) =>
    cluster.time.until(() => client.isCurrent && client.seen.get('07')?.text === text, withinMs);
  await sees('live', 1_000);
  client.next = 'replica1';
  return { cluster, client, sees };
}

describe('a watch of an expiring key', () => {
  for (const stepMs of [60_000, -60_000]) {
    it(`reports the expiry after its node's clock steps by ${stepMs} ms`, async () => {
      const { cluster, client, sees } = await watchExpiring(2_000);
      cluster.host('replica0').skewMs = stepMs;
      await cluster.put('replica1', 8, 'advances the position');
      await sees(undefined, 7_000);
      assert.deepEqual([client.restarts, client.problems], [0, []]);
    });
  }

  it('leaves a node whose clock was already slow when the watch resumed there', async () => {
    const { cluster, client, sees } = await watchExpiring(3_000);
    cluster.host('replica1').skewMs = -3_600_000;
    await cluster.time.advance(1_000);
    cluster.engine('replica0').parts.watches.stop();
    await sees(undefined, 15_000);
    assert.deepEqual(client.problems, []);
  });

  it('follows all clocks forward past the expiry, and restarts when they return', async () => {
    const { cluster, client, sees } = await watchExpiring(60_000);
    cluster.time.wallOffsetMs = 90_000;
    await sees(undefined, 4_000);
    cluster.time.wallOffsetMs = 0;
    await sees('live', 4_000);
    assert.equal(client.restarts, 1);
  });

  for (const [buffer, megabytes] of [
    ['has room', 1],
    ['has overflowed', 12],
  ] as const) {
    it(`loses its position if the clocks return while it is paused and its buffer ${buffer}`, async () => {
      const cluster = await SimulatedCluster.start({ nodes: 3 });
      const { time } = cluster;
      await cluster.putFor(60_000, 'replica1', 7, 'live');
      const query = { range: everything, includesCurrent: false, position: undefined };
      const watch = cluster.engine('replica0').parts.watches.watch(query)[Symbol.asyncIterator]();
      const next = () => time.settle(watch.next());
      await next();
      time.wallOffsetMs = 90_000;
      let { changes, position } = (await next()).value;
      assert.equal(changes.length, 1, 'the expiry');
      for (let key = 10; key < 10 + megabytes; key++)
        await cluster.put('replica1', key, 'x'.repeat(1_000_000));
      await time.advance(500);
      time.wallOffsetMs = 0;
      await time.advance(4_000);
      for (let batch = await next(); !batch.done; batch = await next())
        position = batch.value.position;
      assert.deepEqual(decodePosition(everything, position), lostPosition);
    });
  }

  it('restarts from a position that was issued while the clocks were fast', async () => {
    const { cluster } = await watchExpiring(60_000);
    const watcher = new ReturningWatcher('');
    for (const [offsetMs, keys] of [
      [90_000, 0],
      [0, 1],
    ] as const) {
      cluster.time.wallOffsetMs = offsetMs;
      await cluster.time.advance(3_000);
      await cluster.time.settle(watcher.catchUp(cluster.engine('replica2')));
      assert.equal(watcher.values.size, keys);
    }
  });
});
