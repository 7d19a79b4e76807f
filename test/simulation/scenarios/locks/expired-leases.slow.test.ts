import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const key = 'lock:account:ada';

async function start(nodes = 3, replicationFactor = 3) {
  const cluster = await SimulatedCluster.start({ nodes, replicationFactor, isDurable: true });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const take = (ttlMs = 40_000) => time.settle(client.put(key, 5, { ifAbsent: true, ttlMs }));
  const count = async () =>
    (await time.settle(client.update<number>(key, (value = 0) => value + 1, { ttlMs: 9_000 })))
      .value;
  const stop = (names = cluster.names) =>
    time.settle(Promise.all(names.map((node) => cluster.stopNode(node))));
  const boot = async (names = cluster.names) => {
    await time.settle(Promise.all(names.map((node) => cluster.boot(node))));
    await time.advance(3_000);
  };
  return { cluster, time, take, count, stop, boot };
}

describe('with correct clocks, an expired lease is free', () => {
  for (const ttlMs of [1, 1_001, 59_990, 60_000, 60_010, 61_000, 295_000, 3_591_000]) {
    it(`as soon as a TTL of ${ttlMs} ms has passed`, async () => {
      const { time, take } = await start(1);
      await take(ttlMs);
      const endMs = time.nowMs + ttlMs;
      if (ttlMs > 10_000) time.skip(ttlMs - 10_000);
      if (ttlMs > 100) {
        await time.advance(endMs - 100 - time.nowMs);
        assert.equal((await take()).applied, false);
      }
      await time.advance(endMs - time.nowMs);
      assert.equal((await take()).applied, true);
    });
  }

  it('after all machines have rebooted', async () => {
    const { time, take, count, stop, boot } = await start();
    await take();
    await time.advance(41_000);
    await stop();
    time.bootId = 'second';
    await boot();
    assert.equal(await count(), 1);
  });

  it('if it expired while all nodes were stopped', async () => {
    const { time, take, count, stop, boot } = await start();
    await take();
    await stop();
    await time.advance(41_000);
    await boot();
    assert.equal(await count(), 1);
  });

  it('after a rolling restart that saves no timers, such as an upgrade', async () => {
    const { cluster, time, take, count, boot } = await start();
    await take();
    await time.advance(41_000);
    for (const node of cluster.names) {
      cluster.kill(node);
      await boot([node]);
    }
    assert.equal(await count(), 1);
  });

  it('after its only replica has moved', async () => {
    const { cluster, time, take, count } = await start(2, 1);
    await take();
    await time.advance(41_000);
    await time.settle(cluster.changeRing('replica0', ({ owners }) => owners.toReversed()));
    await time.until(() => cluster.isRingSettled(), 30_000, 200);
    assert.equal(await count(), 1);
  });
});

describe('a lease that may still have a holder', () => {
  for (const bootId of ['first', 'second']) {
    it(`survives a graceful restart across a clock step, in the ${bootId} boot`, async () => {
      const { time, take, stop, boot } = await start();
      await take();
      await time.advance(20_000);
      await stop();
      Object.assign(time, { bootId, wallOffsetMs: 3_600_000 });
      await boot();
      await time.advance(12_000);
      assert.equal((await take()).applied, false);
      await time.advance(6_000);
      assert.equal((await take()).applied, true);
    });
  }

  it('is not ended by a replica that holds an older lease', async () => {
    const { cluster, time, take, boot } = await start();
    await take(2_000);
    await time.advance(3_000);
    const behind = cluster.engine('replica2').parts.replica;
    behind.setStatus({ takesWrites: false, takesOnlyDeletes: true });
    await time.advance(2_000);
    assert.equal((await take()).applied, true);
    for (const node of ['replica0', 'replica1']) cluster.kill(node);
    time.wallOffsetMs = 60_000;
    await boot(['replica0', 'replica1']);
    await time.advance(3_000);
    assert.equal((await take()).applied, false);
  });

  it('can be renewed while a takeover waits for it', async () => {
    const { cluster, time } = await start(1);
    const client = await time.settle(connectClient(cluster));
    const { version } = await time.settle(client.put(key, 1, { ifAbsent: true, ttlMs: 9_000 }));
    time.wallOffsetMs = 9_100;
    const takeover = client.put(key, 2, { ifAbsent: true });
    await time.advance(50);
    const renewal = client.put(key, 1, { ifVersion: version ?? '', ttlMs: 9_000 });
    assert.equal((await time.settle(renewal, 100)).applied, true);
    assert.equal((await time.settle(takeover)).applied, false);
  });

  it('never passes its expired value to the caller', async () => {
    const { cluster, time, take, count, boot } = await start();
    await take();
    await time.advance(41_000);
    for (const node of cluster.names) cluster.kill(node);
    await boot();
    const { applied, current } = await take();
    assert.deepEqual([applied, current?.value], [false, undefined]);
    await assert.rejects(count(), { code: 'WRITE_TIMEOUT', mayHaveApplied: false });
  });
});
