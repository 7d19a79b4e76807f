import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { QuorateClient } from '../../../../src/client/quorate-client.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

const hourMs = 3_600_000;
const holder = { holder: 'x'.repeat(100) };

async function start(nodes = 3) {
  const cluster = await SimulatedCluster.start({ nodes, isDurable: true, tombstoneAgeMs: 31_000 });
  const { time } = cluster;
  const connect = (coordinator?: string) => time.settle(connectClient(cluster, { coordinator }));
  const client = await connect();
  const setClocks = async (skewMs: number, gapMs = 0) => {
    for (const node of cluster.names) {
      cluster.host(node).skewMs = skewMs;
      await time.advance(gapMs);
    }
    await time.advance(3_000);
  };
  const restartAll = async (skewMs: number) => {
    for (const node of cluster.names) cluster.kill(node);
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node, skewMs))));
    await time.advance(4_000);
  };
  const take = (key: string, ttlMs = 2_000, value: object = holder) =>
    time.settle(client.put(key, value, { ifAbsent: true, ttlMs }));
  const get = (key: string) => time.settle(client.get(key));
  /** Checks that every node refuses a takeover just before `untilMs`, and that one succeeds after. */
  const assertHeld = async (key: string, untilMs: number, slackMs = 500) => {
    await time.advance(untilMs - 500 - time.nowMs);
    for (const node of cluster.names) {
      const through = await connect(node);
      const { applied, current } = await time.settle(
        through.put(key, 1, { ifAbsent: true, timeoutMs: 200 }),
      );
      assert.deepEqual([applied, current?.value], [false, await get(key)], node);
    }
    await time.advance(500 + slackMs);
    assert.equal((await take(key)).applied, true);
  };
  return { cluster, time, client, connect, setClocks, restartAll, take, get, assertHeld };
}

describe('a lease', () => {
  it('is reported as held to a burst of tryLock calls, whatever their clock', async () => {
    const { cluster, time, client } = await start();
    const host = new SimulatedHost(time);
    host.skewMs = -hourMs;
    const connecting = Array.from({ length: 8 }, () => connectClient(cluster, {}, host));
    const callers = await time.settle(Promise.all(connecting));
    cluster.network.delayMs = () => 20;
    const burst = (caller: QuorateClient) =>
      Array.from({ length: 20 }, () => caller.tryLock('a', () => assert.fail('two holders')));
    await time.settle(
      client.lock('a', { ttlMs: 2_000 }, () => Promise.all(callers.flatMap(burst))),
    );
  });

  it('that was abandoned before clocks were set back goes to the first queued caller', async () => {
    const { time, connect, setClocks, take } = await start();
    const client = await connect('replica0');
    const { version } = await time.settle(client.put('other', 1));
    await take('lock:a', 5_000);
    await setClocks(-hourMs);
    await time.advance(3_000);
    const failing = client.delete('lock:a', { ifVersion: version });
    const queued = [1, 2, 3].map((value) => client.put('lock:a', value, { ifAbsent: true }));
    const results = await time.settle(Promise.all([failing, ...queued]));
    assert.deepEqual(
      results.map(({ applied }) => applied),
      [false, true, false, false],
    );
  });

  for (const [nodes, stepMs, gapMs] of [
    [3, 40_000, 0],
    [3, 5_000, 10_000],
    [4, 48 * hourMs, 4_000],
    [1, hourMs, 0],
    [3, -hourMs, 0],
  ] as const) {
    it(`keeps its duration: ${nodes} nodes, a step of ${stepMs} ms, ${gapMs} ms apart`, async () => {
      const { time, setClocks, take, assertHeld } = await start(nodes);
      // Long enough for GC to run after the step.
      const untilMs = time.nowMs + 300_000;
      for (const key of ['lock:a', 'lead:a', 'claim:a']) await take(key, 300_000);
      await setClocks(stepMs, gapMs);
      await take('lock:b', 5_000);
      await assertHeld('lock:b', time.nowMs + 5_000);
      for (const key of ['lead:a', 'claim:a']) assert.equal((await take(key)).applied, false);
      await assertHeld('lock:a', untilMs);
    });
  }

  it('keeps its duration if the step comes while it is being written', async () => {
    const { cluster, time, take, assertHeld } = await start();
    const untilMs = time.nowMs + 30_000;
    time.at(time.nowMs + 2, () => {
      for (const node of cluster.names) cluster.host(node).skewMs = 60_000;
    });
    assert.equal((await take('lock:a', 30_000)).applied, true);
    await assertHeld('lock:a', untilMs, 2_000);
  });

  it('survives a clock step and a restart if written with the version clock ahead', async () => {
    const { time, setClocks, restartAll, take, get, assertHeld } = await start();
    await take('other');
    await setClocks(-hourMs);
    assert.equal((await take('lock:a', 200_000)).applied, true);
    const untilMs = time.nowMs + 200_000;
    await restartAll(0);
    assert.equal(await get('lock:a'), undefined);
    await assertHeld('lock:a', untilMs, 2_000);
  });

  it('is not delayed by one restarted replica', async () => {
    const { cluster, time, take, assertHeld } = await start();
    const untilMs = time.nowMs + 30_000;
    await take('lock:a', 30_000);
    await time.advance(20_000);
    cluster.kill('replica0');
    await time.settle(cluster.boot('replica0'));
    await assertHeld('lock:a', untilMs);
  });

  it('can be renewed after its expiry time has passed by the wall clock', async () => {
    const { time, client, connect, setClocks } = await start();
    const other = await connect();
    const events: string[] = [];
    const first = client.lock('a', { ttlMs: 10_000 }, async () => {
      await time.sleep(60_000);
      events.push('first ends');
    });
    await time.advance(1_000);
    const second = other.lock('a', () => events.push('second starts'));
    await setClocks(hourMs);
    await time.settle(Promise.all([first, second]), 120_000);
    assert.deepEqual(events, ['first ends', 'second starts']);
  });

  it('is renewed at once when the wall clock jumps, as after a suspension', async () => {
    const { time, client } = await start();
    const versions = client.lock('a', { ttlMs: 600_000 }, async ({ token }) => {
      time.wallOffsetMs += hourMs;
      await time.sleep(5_000);
      return [token, (await client.getEntry('lock:a')).version];
    });
    const [before, after] = await time.settle(versions);
    assert.notEqual(after, before);
  });

  it('passes to a waiter if its holder dies and clocks are set back', async () => {
    const { time, client, setClocks, take } = await start();
    await take('lock:a', 10_000);
    const waiter = client.lock('a', { ttlMs: 10_000 }, () => 'acquired');
    await setClocks(-hourMs);
    assert.equal(await time.settle(waiter, 20_000), 'acquired');
  });

  it('is garbage-collected only after its duration has elapsed', async () => {
    const { cluster, time, setClocks, take } = await start();
    await take('lock:a', 100_000);
    await setClocks(hourMs);
    const counts = () =>
      cluster.names.map((node) => cluster.engine(node).parts.storage.entryCount());
    await time.advance(90_000);
    assert.deepEqual(counts(), [1, 1, 1]);
    await time.until(() => counts().every((count) => count === 0), 600_000, 1_000);
  });

  it('of an earlier release is timed by its expiry time and write time', async () => {
    const { cluster, time, restartAll, assertHeld } = await start();
    const nowMs = cluster.host('replica0').realtimeMs();
    const untilMs = time.nowMs + 30_000;
    const bytes = Buffer.from(JSON.stringify(holder));
    const record = {
      version: { clock: clockAtMs(nowMs), node: 'replica0', number: 1 },
      value: { kind: 'json', bytes, expireTimeMs: nowMs + 30_000 },
      origin: { madeAt: clockAtMs(nowMs), requestId: 'old', keyAbsentSince: undefined },
    } as const;
    const stores = cluster.names.map((node) =>
      cluster.engine(node).parts.storage.applyBatch([{ key: Buffer.from('lock:a'), record }]),
    );
    await time.settle(Promise.all(stores));
    await restartAll(hourMs);
    await assertHeld('lock:a', untilMs, 2_000);
  });

  it('with a large value is protected from a cached ballot', async () => {
    const { take, setClocks } = await start();
    await take('claim:a', 30_000, { holder: 'x'.repeat(2_000) });
    await setClocks(hourMs);
    assert.equal((await take('claim:a')).applied, false);
  });

  it('with a TTL of days follows the wall clock after an hour', async () => {
    const { time, take, setClocks } = await start();
    await take('lock:a', 48 * hourMs);
    // The third replica receives the commit after the response.
    await time.advance(10);
    time.skip(2 * hourMs, 4_000);
    await time.advance(4_000);
    assert.equal((await take('lock:a')).applied, false);
    await setClocks(48 * hourMs);
    assert.equal((await take('lock:a')).applied, true);
  });
});

describe('other records with a TTL', () => {
  const records = {
    'session:ada': holder,
    'once:report': holder,
    'claim:order': { done: true, ...holder },
    'lock:a#quorate-waiters': { tickets: [] },
  };

  it('follow the wall clock, also after a restart', async () => {
    const { restartAll, take, get } = await start();
    for (const [key, value] of Object.entries(records)) await take(key, hourMs, value);
    await restartAll(2 * hourMs);
    for (const key of Object.keys(records)) {
      assert.equal(await get(key), undefined, key);
      assert.equal((await take(key)).applied, true, key);
    }
  });

  it('stay expired when slow clocks are corrected, as do leases', async () => {
    const { time, client, setClocks, take, get } = await start();
    await time.settle(client.increment('limit:ada', 100, { ttlMs: 5_000 }));
    for (const key of ['lock:a', 'session:ada']) await take(key, 5_000);
    await time.advance(6_000);
    await setClocks(-hourMs);
    await setClocks(0);
    for (const key of ['lock:a', 'session:ada', 'limit:ada']) {
      assert.equal(await get(key), undefined, key);
      assert.equal((await take(key)).applied, true, key);
    }
  });
});
