/** Two processes that register one key during a reload, as another client's mirror sees them. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { QuorateClient, Registration } from '../../../../src/client/index.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

const ttlMs = 3_000;
/** Overlaps that end before the first renewal, and at several points between later ones. */
const overlapsMs = [50, 700, 1_200, 2_500];

interface Process {
  readonly host: SimulatedHost;
  readonly client: QuorateClient;
}
type Register = (
  process: Process,
  key: string,
  value: string,
) => Promise<Pick<Registration, 'close'>>;

const withTtl =
  (ttl: number): Register =>
  ({ client }, key, value) =>
    client.register(key, value, { ttlMs: ttl });
const current = withTtl(ttlMs);

/** An application's own registration: each write overwrites the key conditionally, and closing deletes the last renewal. */
const manual: Register = async ({ host, client }, key, value) => {
  const closing = new AbortController();
  let { version } = await client.update(key, () => value, { ttlMs });
  const closed = (async () => {
    for (;;) {
      await pause({ clock: host }, ttlMs / 3, closing.signal);
      if (closing.signal.aborted) break;
      ({ version } = await client.update(key, () => value, { ttlMs }));
    }
    await client.delete(key, { ifVersion: version });
  })();
  const close = (): Promise<void> => {
    closing.abort();
    return closed;
  };
  return { close };
};

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  const { time } = cluster;
  const spawn = async (): Promise<Process> => {
    const host = new SimulatedHost(time);
    return { host, client: await time.settle(connectClient(cluster, {}, host)) };
  };
  const [older, newer, { client: reader }] = [await spawn(), await spawn(), await spawn()];
  const mirror = reader.mirror('');
  await time.settle(mirror.ready);
  const changes = new Map<string, unknown[]>();
  mirror.on('change', ({ key, value }) => changes.set(key, [...(changes.get(key) ?? []), value]));
  /** The values that a key has had, without repetitions. */
  const historyOf = (key: string) =>
    changes.get(key)?.filter((value, index, all) => value !== all[index - 1]) ?? [];
  const sleep = (ms: number) => pause({ clock: older.host }, ms);
  return { time, older, newer, reader, changes, historyOf, sleep };
}

/** Runs a reload for each overlap, checks that the key stays present, and returns its histories. */
async function reload(
  [registerOld, registerNew]: readonly [Register, Register],
  survivor: string,
  values: readonly [string, string] = ['old', 'new'],
): Promise<unknown[][]> {
  const { time, older, newer, changes, historyOf, sleep } = await start();
  const run = async (overlapMs: number): Promise<unknown[]> => {
    const key = `overlap of ${overlapMs} ms`;
    const old = await registerOld(older, key, values[0]);
    await sleep(400);
    const next = await registerNew(newer, key, values[1]);
    await sleep(overlapMs);
    await (survivor === 'new' ? old : next).close();
    await sleep(ttlMs + 500);
    const history = historyOf(key);
    assert.ok(!history.includes(undefined), `the key disappeared after an ${key}`);
    assert.equal(history.at(-1), values[survivor === 'new' ? 1 : 0], key);
    assert.ok((changes.get(key)?.length ?? 0) < 10 + overlapMs / 200, `too many writes: ${key}`);
    return history;
  };
  return time.settle(Promise.all(overlapsMs.map(run)), 30_000);
}

describe('a key that two processes register', () => {
  it('changes to the new value once in a reload', async () => {
    for (const history of await reload([current, current], 'new'))
      assert.deepEqual(history, ['old', 'new']);
  });

  it('returns to the old value once in a rollback', async () => {
    for (const history of await reload([current, current], 'old'))
      assert.deepEqual(history, ['old', 'new', 'old']);
  });

  for (const survivor of ['new', 'old']) {
    it(`stays present for the ${survivor} process if the values are equal`, async () => {
      await reload([current, current], survivor, ['up', 'up']);
    });

    it(`stays present for the ${survivor} process if the TTLs differ`, async () => {
      await reload([current, withTtl(3 * ttlMs)], survivor);
      await reload([withTtl(2 * ttlMs), current], survivor);
    });

    it(`stays present for the ${survivor} process if that one renews with update`, async () => {
      const both = survivor === 'old' ? ([manual, current] as const) : ([current, manual] as const);
      await reload(both, survivor);
      await reload(both, survivor, ['up', 'up']);
    });
  }

  it('returns to the old value without a gap if the successor crashes', async () => {
    const { time, older, newer, historyOf } = await start();
    await time.settle(current(older, 'key', 'old'));
    await time.advance(400);
    await time.settle(current(newer, 'key', 'new'));
    await time.advance(2_500);
    newer.host.kill();
    await time.advance(ttlMs);
    assert.deepEqual(historyOf('key'), ['old', 'new', 'old']);
  });

  it('is deleted when the second process closes', async () => {
    const { time, older, newer, reader, sleep } = await start();
    const run = async (overlapMs: number, order: 'old first' | 'new first' | 'together') => {
      const key = `${order} after ${overlapMs} ms`;
      const both = [await current(older, key, 'old'), await current(newer, key, 'new')];
      await sleep(overlapMs);
      if (order === 'together') await Promise.all(both.map(({ close }) => close()));
      for (const { close } of order === 'new first' ? both.toReversed() : both) await close();
      assert.equal(await reader.exists(key), false, key);
    };
    const orders = ['old first', 'new first', 'together'] as const;
    const runs = orders.flatMap((order) => overlapsMs.map((ms) => run(ms, order)));
    await time.settle(Promise.all(runs), 30_000);
  });

  it('is deleted if the entry that it replaced has no live process', async () => {
    const { time, newer, reader, sleep } = await start();
    const run = async (earlierTtlMs: number, ageMs: number) => {
      const key = `TTL ${earlierTtlMs}, closed after ${ageMs} ms`;
      await reader.put(key, 'crashed', { ttlMs: earlierTtlMs });
      const registration = await current(newer, key, 'up');
      await sleep(ageMs);
      await registration.close();
      assert.equal(await reader.exists(key), false, key);
    };
    const runs = [2_000, ttlMs, 60_000].flatMap((ttl) => overlapsMs.map((ms) => run(ttl, ms)));
    await time.settle(Promise.all(runs), 10_000);
  });

  it('changes once in each of several quick reloads, and is deleted after the last', async () => {
    const { time, older, newer, historyOf } = await start();
    let registration = await time.settle(current(older, 'key', 'v0'));
    for (const [index, process] of [newer, older, newer].entries()) {
      await time.advance(1_100);
      const next = await time.settle(current(process, 'key', `v${index + 1}`));
      await time.advance(2_100);
      await time.settle(registration.close());
      registration = next;
    }
    await time.settle(registration.close());
    await time.advance(100);
    assert.deepEqual(historyOf('key'), ['v0', 'v1', 'v2', 'v3', undefined]);
  });

  it('stays present if a second reload right after the first is rolled back', async () => {
    const { time, older, newer, historyOf } = await start();
    const first = await time.settle(current(older, 'key', 'v1'));
    await time.advance(400);
    await time.settle(current(newer, 'key', 'v2'));
    await time.advance(1_100);
    await time.settle(first.close());
    await time.settle(current(older, 'key', 'v3').then(({ close }) => close()));
    await time.advance(ttlMs);
    assert.deepEqual(historyOf('key'), ['v1', 'v2', 'v3', 'v2']);
  });

  it('keeps the TTL of a plain put that precedes the close', async () => {
    const { time, older, reader } = await start();
    await time.settle(reader.put('key', 'starting', { ttlMs: 3_600_000 }));
    const registration = await time.settle(current(older, 'key', 'up'));
    await time.advance(1_500);
    await time.settle(reader.put('key', 'stopped', { ttlMs: 3_600_000 }));
    await time.settle(registration.close());
    await time.advance(2 * ttlMs);
    assert.equal(await time.settle(reader.get('key')), 'stopped');
  });

  it('is deleted at once after a renewal has replaced a plain put with the same TTL', async () => {
    const { time, older, reader } = await start();
    const registration = await time.settle(current(older, 'key', 'up'));
    await time.settle(reader.put('key', 'draining', { ttlMs }));
    await time.advance(ttlMs / 3 + 100);
    await time.settle(registration.close(), 100);
    assert.equal(await time.settle(reader.get('key')), undefined);
  });

  it('returns after a manual write, also during the overlap', async () => {
    const { time, older, newer, reader, sleep } = await start();
    const run = async (isShared: boolean, manualTtlMs: number | undefined) => {
      const key = `${isShared ? 'shared' : 'alone'}, TTL ${manualTtlMs}`;
      await reader.put(key, 'earlier', { ttlMs: 3_600_000 });
      await current(older, key, 'up');
      await sleep(ttlMs);
      if (isShared) await current(newer, key, 'up');
      await sleep(1_500);
      await (manualTtlMs === 0
        ? reader.delete(key)
        : reader.put(key, 'manual', { ttlMs: manualTtlMs }));
      await sleep(ttlMs / 3);
      assert.equal(await reader.get(key), 'up', key);
    };
    const runs = [0, undefined, 2_000, ttlMs, 3_600_000].flatMap((manualTtlMs) =>
      [false, true].map((isShared) => run(isShared, manualTtlMs)),
    );
    await time.settle(Promise.all(runs), 30_000);
  });

  it('keeps the newer value while the older process stalls, also in a second reload', async () => {
    for (const stallMs of [500, 1_100, 2_000]) {
      const { time, older, newer, historyOf } = await start();
      const first = await time.settle(current(newer, 'key', 'first'));
      await time.advance(400);
      await time.settle(current(older, 'key', 'old'));
      await time.advance(2_000);
      await time.settle(first.close());
      await time.advance(5_000);
      await time.settle(current(newer, 'key', 'new'));
      for (let stalls = 0; stalls < 4; stalls++) {
        older.host.pause();
        await time.advance(stallMs);
        older.host.resume();
        await time.advance(100);
      }
      await time.advance(10_000);
      assert.deepEqual(historyOf('key'), ['first', 'old', 'new']);
    }
  });

  for (const victim of [1, 2]) {
    it(`loses the value of crashed process ${victim} of three that shared it during an outage`, async () => {
      for (let seed = 1; seed <= 4; seed++) {
        const cluster = await SimulatedCluster.start({ nodes: 3, seed });
        const { network, time } = cluster;
        const hosts = [0, 1, 2].map(() => new SimulatedHost(time));
        for (const [index, host] of hosts.entries()) {
          const client = await time.settle(connectClient(cluster, {}, host));
          await time.settle(client.register('key', index === victim ? 'crashed' : `up ${index}`));
          await time.advance(cluster.random.fraction() * (seed % 2 ? 5_000 : 50));
        }
        await time.advance(8_000);
        for (const node of cluster.names) network.isolate(node);
        await time.advance(5_000);
        if (seed > 2) hosts[victim]?.kill();
        network.heal();
        await time.advance(12_000);
        if (seed <= 2) hosts[victim]?.kill();
        await time.advance(30_000);
        const reader = await time.settle(connectClient(cluster));
        for (let reads = 0; reads < 8; reads++) {
          assert.match(String(await time.settle(reader.get('key'))), /^up/);
          await time.advance(500);
        }
      }
    });
  }

  it('is written at a bounded rate by three processes', async () => {
    const { time, older, newer, changes, historyOf } = await start();
    for (const [index, process] of [older, newer, older].entries())
      await time.settle(current(process, 'key', `v${index}`));
    await time.advance(2 * ttlMs);
    assert.ok(!historyOf('key').includes(undefined));
    assert.ok((changes.get('key')?.length ?? 0) < 50);
  });
});
