import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { leaseDurationOf } from '../../../../src/model/lease.ts';
import { expire } from '../../../../src/server/coordinator/cas/expire.ts';
import { delayRequests } from '../../../support/network/delay-requests.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const by = 'replica0';
const key = encodeText('k');
const conditions: readonly object[] = [{}, { ifAbsent: true }];

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster, { coordinator: by, timeoutMs: 10_000 }));
  const run = <T>(promise: Promise<T>) => time.settle(promise);
  const { coordinator } = cluster.engine(by).parts;
  /** Runs an Expire, and `between` after its read. */
  const expireAround = (between: () => Promise<unknown>, timeoutMs = 10_000) => {
    const keys = {
      guess: () => undefined,
      get: async (request: Parameters<typeof coordinator.get>[0]) => {
        const result = await coordinator.get(request);
        await between();
        return result;
      },
      writeIf: coordinator.writeIf.bind(coordinator),
    };
    const request = { key, level: 'QUORUM', isExplained: false, ttlMs: 60_000, timeoutMs } as const;
    return run(expire(keys, cluster.host(by), request));
  };
  return { cluster, time, client, run, expireAround, nowMs: () => cluster.host(by).realtimeMs() };
}

describe('Expire', () => {
  it('does not revive a key that expires after the read', async () => {
    const { time, client, run, expireAround } = await start();
    // A conditional write leaves a cached ballot, so that the next one skips its prepare.
    for (const condition of conditions) {
      await run(client.put('k', 'v', { ttlMs: 1_000, ...condition }));
      assert.equal((await expireAround(() => time.sleep(2_000))).isApplied, false);
      assert.equal(await run(client.exists('k')), false);
    }
  });

  it('does not revive a key that expires during a slow prepare', async () => {
    const { cluster, client, run, expireAround } = await start();
    await run(client.put('k', 'v', { ttlMs: 300 }));
    const result = await expireAround(async () => {
      cluster.network.delayMs = () => 200;
    });
    assert.equal(result.isApplied, false);
  });

  it('withdraws a proposal that was preempted, if the key has expired since', async () => {
    const { cluster, time, client, run, expireAround } = await start();
    await run(client.put('k', 'v', { ttlMs: 300, ifAbsent: true }));
    // These promises outdate the cached ballot without changing the record.
    const change = { kind: 'write', condition: { kind: 'absent' }, value: undefined } as const;
    const request = { key, level: 'QUORUM', isExplained: false, timeoutMs: 2_000 } as const;
    await run(
      cluster
        .engine('replica1')
        .parts.coordinator.writeIf({ ...request, change, forcesPromise: true }),
    );
    await time.advance(20);
    const result = await expireAround(async () => {
      cluster.network.delayMs = () => 200;
    });
    assert.equal(result.isApplied, false);
    await time.advance(45_000);
    assert.equal(await run(client.exists('k')), false);
    for (const node of cluster.names)
      assert.equal(cluster.engine(node).parts.storage.proposals.count, 0);
  });

  for (const ending of ['deleted', 'expired'] as const) {
    it(`does not erase a put on a minority if the majority's older value is ${ending}`, async () => {
      const { cluster, time, client, run } = await start();
      await run(client.increment('k', 1, ending === 'expired' ? { ttlMs: 100 } : {}));
      const [first, second, third] = cluster.names.map(
        (node) => cluster.engine(node).parts.coordinator,
      );
      assert.ok(first && second && third);
      const request = { key, level: 'QUORUM', isExplained: false, timeoutMs: 5_000 } as const;
      const { version } = await run(client.getEntry('k'));
      // Only replica0 stores the put, and only its first promise reaches the coordinator of the Expire.
      for (const to of ['replica1', 'replica2'])
        delayRequests(cluster, by, to, ({ operation }) => (operation === 'store' ? 2_000 : 0));
      delayRequests(cluster, 'replica2', by, () => 2_000);
      const put = first.write({ ...request, value: textValue('new') });
      await time.advance(20);
      const endMs = time.nowMs + 20;
      for (const to of [by, 'replica1', 'replica2']) {
        delayRequests(cluster, 'replica1', to, ({ operation }) => {
          const isFirstBallot = time.nowMs < endMs;
          if (operation === 'accept') return isFirstBallot ? 300 : 0;
          return to === (isFirstBallot ? 'replica2' : by) ? 2_000 : 0;
        });
      }
      const expiring = second.expire({ ...request, ttlMs: 60_000 });
      await time.advance(30);
      // Either call preempts the first ballot.
      if (ending === 'expired') await run(third.completePaxosRound(key));
      else {
        const other = await run(connectClient(cluster, { coordinator: 'replica2' }));
        assert.equal((await run(other.delete('k', { ifVersion: version }))).applied, true);
      }
      const [{ isApplied }] = await run(Promise.all([expiring, put]));
      assert.deepEqual([isApplied, await run(client.get('k'))], [true, 'new']);
    });
  }

  it('with an unknown outcome cannot revive a key after an unconditional delete', async () => {
    const { cluster, time, client, run, expireAround } = await start();
    const other = await run(connectClient(cluster, { coordinator: 'replica1' }));
    await run(client.put('k', 'session', { ttlMs: 1_000, ifAbsent: true }));
    const isolated = expireAround(async () => cluster.network.isolate(by), 500);
    await assert.rejects(isolated, { mayHaveApplied: true });
    await time.advance(3_000);
    assert.equal(await run(other.exists('k')), false);
    await run(other.delete('k'));
    cluster.network.heal();
    await time.until(() => cluster.engine(by).parts.storage.proposals.count === 0, 60_000, 500);
    assert.equal(await run(other.exists('k')), false);
  });

  it('applies to a concurrent put, and respects a concurrent delete', async () => {
    const { client, run, expireAround } = await start();
    await run(client.put('k', 'old'));
    await expireAround(() => client.put('k', 'new'));
    assert.equal(await run(client.get('k')), 'new');
    assert.ok(Number(await run(client.ttl('k'))) <= 60_000);
    assert.equal((await expireAround(() => client.delete('k'))).isApplied, false);
    assert.equal(await run(client.exists('k')), false);
  });

  for (const rank of [0, 2, 3]) {
    const through = rank < 3 ? `replica ${rank + 1} of the key` : 'a node that is not a replica';
    it(`succeeds through ${through} while a counter is incremented without a pause`, async () => {
      const cluster = await SimulatedCluster.start({
        nodes: 4,
        isDurable: true,
        flushMs: () => 10,
      });
      const { time } = cluster;
      const nodes = [...new Set([...cluster.replicasOf(key), ...cluster.names])];
      const connect = (coordinator?: string) =>
        time.settle(connectClient(cluster, { coordinator }));
      const [counting, expiring] = [await connect(nodes[1]), await connect(nodes[rank])];
      const endMs = time.nowMs + 1_000;
      let count = 0;
      const running = (async () => {
        while (time.nowMs < endMs) assert.equal((await counting.increment('k')).value, ++count);
      })();
      for (let hours = 1; hours <= 5; hours++) {
        await time.advance(50);
        assert.equal(await time.settle(expiring.expire('k', hours * 3_600_000)), true);
      }
      assert.ok(time.nowMs < endMs, 'Expire waited until the increments had ended');
      await time.settle(running);
      assert.equal(Math.round(Number(await time.settle(counting.ttl('k'))) / 3_600_000), 5);
    });
  }

  it('keeps a long value that replaces a counter after the read', async () => {
    const { client, run, expireAround } = await start();
    const value = 'x'.repeat(5_000);
    await run(client.increment('k'));
    assert.equal((await expireAround(() => client.put('k', value))).isApplied, true);
    assert.equal(await run(client.get('k')), value);
    assert.ok(Number(await run(client.ttl('k'))) <= 60_000);
  });

  it('serves many concurrent calls for a long value', async () => {
    const { client, run } = await start();
    const value = 'x'.repeat(5_000);
    await run(client.put('k', value));
    const calls = Array.from({ length: 30 }, () => client.expire('k', 60_000));
    assert.ok((await run(Promise.all(calls))).every(Boolean));
    assert.equal(await run(client.get('k')), value);
  });

  it('reports whether a timeout may have changed the TTL', async () => {
    const { cluster, time, client, run, expireAround } = await start();
    await run(client.put('k', 'v', { ifAbsent: true }));
    const early = expireAround(() => time.sleep(600), 500);
    await assert.rejects(early, { code: 'WRITE_TIMEOUT', mayHaveApplied: false });
    const late = expireAround(async () => cluster.network.isolate(by), 500);
    const error = await late.then(() => assert.fail(), QuorateError.from);
    assert.deepEqual([error.mayHaveApplied, error.details['attempt']], [true, undefined]);
  });

  it('reports a failed read as not applied', async () => {
    const { cluster, client, run } = await start();
    cluster.network.delayMs = () => 1_000;
    const call = run(client.expire('k', 1_000, { timeoutMs: 600 }));
    await assert.rejects(call, { code: 'WRITE_TIMEOUT', mayHaveApplied: false });
  });

  it('refuses a lease, but not a finished claim', async () => {
    const { client, run } = await start();
    await run(client.put('lock:a', 'holder', { ifAbsent: true, ttlMs: 600_000 }));
    const refusal = { code: 'INVALID_ARGUMENT', mayHaveApplied: false };
    await assert.rejects(run(client.expire('lock:a', 1)), refusal);
    await run(client.claim('a', () => assert.rejects(client.expire('claim:a', 1), refusal)));
    assert.equal(await run(client.expire('claim:a', 1_000)), true);
  });

  it('refuses a lease that replaces another value after the read', async () => {
    const { cluster, client, run } = await start();
    await run(client.put('lock:a', 'holder', { ifAbsent: true }));
    const { coordinator } = cluster.engine(by).parts;
    const get: typeof coordinator.get = async (request) => {
      const result = await coordinator.get(request);
      await client.update('lock:a', () => 'next', { ttlMs: 600_000 });
      return result;
    };
    const keys = { guess: () => undefined, get, writeIf: coordinator.writeIf.bind(coordinator) };
    const request = { key: encodeText('lock:a'), level: 'QUORUM', isExplained: false } as const;
    const call = expire(keys, cluster.host(by), { ...request, ttlMs: 1, timeoutMs: 2_000 });
    await assert.rejects(run(call), { code: 'INVALID_ARGUMENT', mayHaveApplied: false });
  });
});

describe('a put with an expiry time', () => {
  it('leaves the key absent if the time has passed', async () => {
    const { client, run, nowMs } = await start();
    for (const condition of conditions) {
      await run(client.put('k', 'v', { expireTimeMs: nowMs() - 86_400_000, ...condition }));
      assert.equal(await run(client.get('k')), undefined);
    }
  });

  it('gives a lease its remaining time as its duration', async () => {
    const { cluster, client, run, nowMs } = await start();
    const options = { ifAbsent: true, expireTimeMs: nowMs() + 5_000, consistency: 'ALL' } as const;
    await run(client.put('lock:a', 'holder', options));
    const lock = encodeText('lock:a');
    const duration = leaseDurationOf(lock, cluster.engine(by).parts.storage.get(lock));
    assert.deepEqual(duration, { ms: 5_000, isExact: true });
  });
});

describe('update with keepTtl', () => {
  it('keeps the expiry time exactly, and uses ttlMs only for a new key', async () => {
    const { time, client, run } = await start();
    const add = () =>
      run(client.update<number>('k', (n = 0) => n + 1, { keepTtl: true, ttlMs: 5_000 }));
    await add();
    const { expireTimeMs = 0 } = await run(client.getEntry('k'));
    await time.advance(1_234);
    assert.equal((await add()).value, 2);
    assert.equal((await run(client.getEntry('k'))).expireTimeMs, expireTimeMs);
    await time.advance(5_000);
    assert.equal((await add()).value, 1);
    assert.ok(Number(await run(client.ttl('k'))) > 4_000);
    await run(client.expire('k', Infinity));
    await add();
    assert.equal(await run(client.ttl('k')), Infinity);
  });

  it('is required for a key with a TTL, unless the update sets another', async () => {
    const { client, run } = await start();
    const update = async (options: object) => {
      await run(client.put('k', 0, { ttlMs: 60_000 }));
      const code = await run(client.update('k', () => 1, options)).then(
        () => 'applied',
        (error) => error.code,
      );
      return [
        code,
        await run(client.get('k')),
        Math.round(Number(await run(client.ttl('k'))) / 60_000),
      ];
    };
    assert.deepEqual(await update({}), ['INVALID_TTL', 0, 1]);
    assert.deepEqual(await update({ keepTtl: false }), ['applied', 1, Infinity]);
    assert.deepEqual(await update({ ttlMs: 120_000 }), ['applied', 1, 2]);
  });

  it('does not revive a key that expires while the function runs', async () => {
    const { time, client, run } = await start();
    await run(client.put('k', 'old', { ttlMs: 1_000 }));
    await run(client.update('k', () => time.sleep(2_000).then(() => 'new'), { keepTtl: true }));
    assert.equal(await run(client.get('k')), undefined);
  });

  it('keeps the expiry time when its coordinator dies', async () => {
    for (let delayMs = 0; delayMs < 12; delayMs += 2) {
      const { cluster, time, run } = await start();
      const client = await run(connectClient(cluster, { timeoutMs: 10_000 }));
      await run(client.put('k', 0, { ttlMs: 60_000 }));
      const { expireTimeMs } = await run(client.getEntry('k'));
      const change = (n = 0) => {
        if (n === 0)
          time.at(time.nowMs + delayMs, () => cluster.kill(cluster.replicasOf(key)[0] ?? by));
        return n + 1;
      };
      await run(client.update<number>('k', change, { keepTtl: true }));
      const entry = await run(client.getEntry('k'));
      assert.deepEqual([entry.value, entry.expireTimeMs], [1, expireTimeMs]);
    }
  });
});

it('a watch on a distant node reports a put whose expiry time is in the past', async () => {
  const cluster = await SimulatedCluster.start({ nodes: 4, isDurable: true });
  const { time } = cluster;
  const replicas = cluster.replicasOf(key);
  const distant = cluster.names.find((node) => !replicas.includes(node));
  const connect = (coordinator?: string) => time.settle(connectClient(cluster, { coordinator }));
  const [watcher, writer] = [await connect(distant), await connect(replicas[0])];
  const seen = new Set<unknown>();
  void (async () => {
    for await (const change of watcher.watch({ prefix: 'k' }))
      if ('key' in change) seen.add(change.key);
  })();
  await time.advance(2_000);
  cluster.network.delayMs = (...ends) =>
    ends.includes(distant ?? '') && !ends.includes(replicas[0] ?? '') ? 200 : 1;
  for (let index = 0; index < 40; index++) {
    await time.settle(writer.put(`k${index}`, 'v'));
    const expireTimeMs = cluster.host(by).realtimeMs() - 3_600_000;
    await time.settle(writer.put(`k${index}`, 'v', { expireTimeMs }));
    await time.advance(37);
  }
  await time.advance(15_000);
  assert.equal(seen.size, 40);
});
