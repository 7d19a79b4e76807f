import assert from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { describe, it } from 'node:test';
import type { AcquireRequest } from '../../../../generated/quorate/v1/lock.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { statusName } from '../../../../src/wire/error-status.ts';
import { durationToMs, durationToWire } from '../../../../src/wire/version-proto.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';
import { deleteLock } from '../../../support/workloads/shared-lock.ts';

const queueKey = 'lock:a#quorate-waiters';

async function start(options: SimulatedClusterOptions = {}) {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, ...options });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const at = (node: number) => {
    const connection = new SimulatedConnection(cluster, `replica${node}`);
    void connection.connect();
    return connection;
  };
  const acquire = (node: number, request: Partial<AcquireRequest> = {}, signal?: AbortSignal) =>
    at(node).acquire({ name: 'a', ...request }, signal);
  const served: string[] = [];
  /** Waits for the lock and releases it at once. Resolves with the error code, if any. */
  const takeTurn = (node: number, label: string, waiterId = '', signal?: AbortSignal) =>
    acquire(node, { label, waiterId }, signal).then(
      async ({ lease }) => {
        served.push(label);
        await at(node).release(lease);
      },
      ({ code }) => code,
    );
  const get = <T>(key: string) => time.settle(client.get<T>(key));
  return { cluster, time, client, at, acquire, takeTurn, served, get };
}

describe('a lease from LockService', () => {
  it('is renewed and released by other nodes after its coordinator has died', async () => {
    const { cluster, time, at, acquire, get } = await start();
    const grant = await time.settle(acquire(0, { ttl: durationToWire(10_000), label: 'web-1' }));
    assert.equal(durationToMs(grant.validFor), 8_500);
    assert.match((await get<{ holder: string }>('lock:a'))?.holder ?? '', /^web-1:[0-9a-f]{32}$/);
    cluster.kill('replica0');
    for (let round = 0; round < 6; round++) {
      await time.advance(5_000);
      const { held, validFor } = await time.settle(at(1 + (round % 2)).renew(grant.lease));
      assert.deepEqual([held, durationToMs(validFor)], [true, 8_500]);
    }
    assert.equal((await time.settle(acquire(1, { noWait: true }))).acquired, false);
    assert.equal((await time.settle(at(2).release(grant.lease))).released, true);
    const next = await time.settle(acquire(1, { noWait: true }));
    assert.ok(next.acquired && next.token > grant.token);
  });

  it('expires unless its holder renews it, and then stays expired', async () => {
    const { time, at, acquire, get } = await start();
    const { lease } = await time.settle(acquire(0, { ttl: durationToWire(2_000) }));
    await time.advance(2_100);
    assert.deepEqual(await time.settle(at(0).renew(lease)), { held: false, validFor: undefined });
    assert.equal(await get('lock:a'), undefined);
  });

  for (const [name, kind] of Object.entries({ lock: 1, leadership: 2 } as const)) {
    it(`holds a ${name} for its full TTL if it is granted after a wait and never renewed`, async () => {
      const { time, at, acquire } = await start();
      const request = { kind, ttl: durationToWire(60_000) };
      const first = await time.settle(acquire(0, request));
      const waiting = acquire(1, request);
      await time.advance(600);
      const [lost] = await time.settle(Promise.all([waiting, at(0).release(first.lease)]));
      assert.equal(lost.validFor, undefined);
      await time.advance(59_000);
      assert.equal((await time.settle(acquire(2, { ...request, noWait: true }))).acquired, false);
      const next = await time.settle(acquire(2, request), 1_500);
      assert.ok(next.token > lost.token);
      assert.equal((await time.settle(at(1).renew(lost.lease))).held, false);
    });
  }

  it('excludes others for as long as its grant or first renewal states', async () => {
    const { time, at, acquire } = await start();
    let { lease } = await time.settle(acquire(0));
    const renewalsNeeded = new Set<boolean>();
    // Some of these writes start before half a second has passed, and end after it.
    for (const waitMs of [0, 440, 460, 470, 480, 490, 500, 2_000]) {
      const waiting = acquire(1, { ttl: durationToWire(10_000) });
      await time.advance(waitMs);
      const [grant] = await time.settle(Promise.all([waiting, at(0).release(lease)]));
      lease = grant.lease;
      const needsRenewal = grant.validFor === undefined;
      renewalsNeeded.add(needsRenewal);
      if (needsRenewal) await time.advance(4_000);
      const { validFor } = needsRenewal ? await time.settle(at(2).renew(lease)) : grant;
      assert.equal(durationToMs(validFor), 8_500);
      await time.advance(7_500);
      assert.equal((await time.settle(acquire(0, { noWait: true }))).acquired, false);
      await time.settle(at(2).renew(lease));
    }
    assert.equal(renewalsNeeded.size, 2);
  });

  it('cannot renew or release the lock of its successor', async () => {
    const { time, at, acquire } = await start();
    const request = { ttl: durationToWire(2_000), label: 'same', waiterId: 'same' };
    const first = await time.settle(acquire(0, request));
    const second = await time.settle(acquire(0, request));
    assert.equal(second.validFor, undefined, 'a grant after a long wait needs a renewal');
    assert.equal((await time.settle(at(1).renew(first.lease))).held, false);
    assert.equal((await time.settle(at(0).release(first.lease))).released, false);
    assert.equal((await time.settle(at(2).renew(second.lease))).held, true);
  });

  it('excludes typed clients from a lock and from a leadership', async () => {
    const { time, client, at, acquire } = await start();
    const grants = await time.settle(Promise.all([acquire(0), acquire(0, { kind: 2 })]));
    const tokens: string[] = [];
    const typed = Promise.all([
      client.lock('a', async ({ token }) => {
        assert.equal((await acquire(1, { noWait: true })).acquired, false);
        tokens[0] = token;
      }),
      client.lead('a', (_, token) => {
        tokens[1] = token;
      }),
    ]);
    await time.advance(5_000);
    assert.deepEqual(tokens, []);
    await time.settle(
      Promise.all([typed, ...grants.map(({ lease }) => at(1).release(lease))]),
      500,
    );
    for (const [index, { token }] of grants.entries()) assert.ok((tokens[index] ?? '') > token);
  });

  it('is not granted on a key that holds some other value', async () => {
    const { time, client, acquire } = await start();
    for (const value of ['text', new Uint8Array(), null, { holder: 7 }]) {
      await time.settle(client.put('lock:a', value));
      assert.equal((await time.settle(acquire(0, { noWait: true }))).acquired, false);
    }
  });

  it('is renewed and released elsewhere after UNAVAILABLE from a node with a skewed clock', async () => {
    const { cluster, time, at, acquire } = await start();
    const { lease } = await time.settle(acquire(0));
    cluster.host('replica0').skewMs = -2_000;
    await time.advance(3_000);
    for (const call of ['renew', 'release'] as const) {
      await assert.rejects(time.settle<unknown>(at(0)[call](lease)), (error: QuorateError) => {
        assert.deepEqual([error.code, error.details['cause']], ['NODE_NOT_READY', 'CLOCK_SKEW']);
        return true;
      });
    }
    assert.equal((await time.settle(at(1).renew(lease))).held, true);
    assert.equal((await time.settle(at(1).release(lease))).released, true);
  });

  it('ends Renew and Release by their deadlines', async () => {
    const { cluster, time, at, acquire } = await start();
    const { lease } = await time.settle(acquire(0));
    for (const node of ['replica1', 'replica2']) cluster.host(node).pause();
    for (const call of ['renew', 'release'] as const) {
      const failed = time.settle<unknown>(at(0)[call](lease, 100), 120);
      await assert.rejects(failed, { code: 'WRITE_TIMEOUT', mayHaveApplied: true });
    }
  });
});

describe('the waiters of LockService', () => {
  it('are served in arrival order, across nodes and typed clients', async () => {
    const { cluster, time, client, at, acquire, takeTurn, served, get } = await start();
    const { lease } = await time.settle(acquire(0));
    const names = Array.from({ length: 24 }, (_, index) => `${index}`);
    const turns = [];
    for (const name of names) {
      const node = cluster.random.below(4);
      turns.push(node < 3 ? takeTurn(node, name) : client.lock('a', () => served.push(name)));
      await time.advance(100);
    }
    await time.settle(Promise.all([at(1).release(lease), ...turns]), 1_500);
    assert.deepEqual(served, names);
    await time.advance(100);
    assert.equal(await get(queueKey), undefined);
  });

  const interruptions = {
    'a cancellation, at the same node': { retryAt: 0, code: 'CANCELLED' },
    'a cancellation, at another node': { retryAt: 1, code: 'CANCELLED' },
    'a crash': { retryAt: 1, code: 'CONNECTION_FAILED' },
    'a shutdown': { retryAt: 2, code: 'NODE_NOT_READY' },
  };
  for (const [name, { retryAt, code }] of Object.entries(interruptions)) {
    it(`keep their place with a waiter ID after ${name}`, async () => {
      const { cluster, time, at, acquire, takeTurn, served } = await start();
      const { lease } = await time.settle(acquire(1));
      const cancel = new AbortController();
      const interrupted = takeTurn(0, 'interrupted', 'id', cancel.signal);
      await time.advance(100);
      const later = [takeTurn(1, 'later'), takeTurn(2, 'later')];
      await time.advance(100);
      if (code === 'CANCELLED') cancel.abort();
      else if (code === 'CONNECTION_FAILED') cluster.kill('replica0');
      else void cluster.engine('replica0').parts.locks.stop();
      assert.equal(await time.settle(interrupted), code);
      await time.advance(300);
      const retry = takeTurn(retryAt, 'retry', 'id');
      await time.advance(2_000);
      await time.settle(Promise.all([at(1).release(lease), retry, ...later]), 500);
      assert.deepEqual(served, ['retry', 'later', 'later']);
    });
  }

  it('leave the queue after a cancellation without a retry', async () => {
    const { time, acquire, takeTurn, get } = await start();
    await time.settle(acquire(1));
    const cancel = new AbortController();
    const turns = ['', 'id'].map((id) => takeTurn(0, 'cancelled', id, cancel.signal));
    await time.advance(100);
    assert.equal((await get<{ tickets: unknown[] }>(queueKey))?.tickets.length, 2);
    cancel.abort();
    await time.settle(Promise.all([...turns, time.sleep(1_100)]));
    assert.equal(await get(queueKey), undefined);
  });

  for (const [name, nodes, waiterId] of [
    ['serve one node in batches', [0, 0, 0, 0, 0, 0], undefined],
    ['share a waiter ID at one node', [0, 0, 0], 'same'],
    ['share a waiter ID across nodes', [0, 1, 0, 1], 'same'],
  ] as const) {
    it(`do not starve others while they ${name}`, async () => {
      const { time, client, at, acquire, takeTurn } = await start();
      let isOver = false;
      const loops = nodes.map(async (node) => {
        while (!isOver) {
          const { lease } = await acquire(node, { waiterId: waiterId ?? '' });
          await time.sleep(waiterId === undefined ? 0 : 30);
          await at(node).release(lease);
        }
      });
      for (let round = 0; round < 5; round++) {
        await time.advance(300);
        await time.settle(takeTurn(2, 'other'), 1_000);
        await time.settle(
          client.lock('a', () => undefined),
          1_000,
        );
      }
      // A plain conditional put ignores the queue and needs to find the lock free.
      const take = () => client.put('lock:a', 1, { ifAbsent: true, ttlMs: 100 });
      const untilMs = time.nowMs + 5_000;
      while (!(await time.settle(take())).applied) assert.ok(time.nowMs < untilMs);
      isOver = true;
      await time.settle(Promise.all(loops));
    });
  }

  it('keep their place when retries alternate between nodes', async () => {
    const { time, at, acquire, takeTurn, served } = await start();
    const { lease } = await time.settle(acquire(1));
    let cancel = new AbortController();
    let first = takeTurn(0, 'first', 'id', cancel.signal);
    await time.advance(100);
    const later = takeTurn(2, 'later');
    for (const node of [1, 0, 1, 2, 0, 0]) {
      await time.advance(200);
      cancel.abort();
      cancel = new AbortController();
      await time.advance(5);
      first = takeTurn(node, 'first', 'id', cancel.signal);
    }
    await time.advance(200);
    await time.settle(Promise.all([at(1).release(lease), first, later]));
    assert.deepEqual(served, ['first', 'later']);
  });

  for (const retryAt of [0, 1]) {
    it(`keep their place behind 70 waiters at node ${retryAt}, and after an interrupted retry`, async () => {
      const { time, at, acquire, takeTurn, served } = await start();
      const { lease } = await time.settle(acquire(2));
      const [cancel, cancelRetry] = [new AbortController(), new AbortController()];
      void takeTurn(0, 'cancelled', 'id', cancel.signal);
      await time.advance(100);
      const later = Array.from({ length: 70 }, () => takeTurn(retryAt, 'later'));
      await time.advance(100);
      cancel.abort();
      await time.advance(20);
      void takeTurn(0, 'cancelled', 'id', cancelRetry.signal);
      await time.advance(1);
      cancelRetry.abort();
      await time.advance(100);
      const retry = takeTurn(retryAt, 'retry', 'id');
      await time.advance(5_200);
      await time.settle(Promise.all([at(2).release(lease), retry, ...later]));
      assert.equal(served[0], 'retry');
    });
  }

  it('take priority over a caller with no_wait, unless they have died', async () => {
    const { cluster, time, at, acquire } = await start();
    await time.settle(acquire(1));
    const slow = acquire(0);
    await time.advance(100);
    cluster.host('replica0').pause();
    // A release would be forwarded to the paused node, and return only once that node counts as failed.
    await deleteLock(cluster, 'replica1');
    const refused = acquire(1, { noWait: true });
    await time.advance(150);
    cluster.host('replica0').resume();
    assert.equal((await time.settle(refused, 500)).acquired, false);
    const dead = acquire(0).catch(() => undefined);
    await time.advance(100);
    cluster.kill('replica0');
    await time.settle(Promise.all([dead, at(1).release((await slow).lease)]));
    assert.equal((await time.settle(acquire(1, { noWait: true }), 500)).acquired, true);
  });

  for (const hasIds of [false, true]) {
    for (const [callers, timeoutMs] of [
      [6, 150],
      [60, 1_500],
    ] as const) {
      it(`keep the lock busy if ${callers} give up after ${timeoutMs} ms, IDs: ${hasIds}`, async () => {
        const { cluster, time, at, acquire } = await start();
        const holdMs = 40;
        const endMs = time.nowMs + timeoutMs + 4_000;
        let grants = 0;
        const loop = async (_: unknown, index: number) => {
          while (time.nowMs < endMs) {
            const deadline = new AbortController();
            time.at(time.nowMs + timeoutMs, () => deadline.abort());
            const request = {
              waiterId: hasIds ? `${cluster.random.uint64()}` : '',
              ttl: durationToWire(2_000),
            };
            const grant = await acquire(index % 3, request, deadline.signal).catch(() => undefined);
            if (grant === undefined) continue;
            if (time.nowMs > endMs - 3_000) grants++;
            await time.sleep(holdMs);
            await at(index % 3).release(grant.lease);
          }
        };
        await time.settle(Promise.all(Array.from({ length: callers }, loop)));
        assert.ok(grants >= 10, `${grants} grants`);
      });
    }
  }

  const peers = ['replica1', 'replica2'];
  const faults: Record<string, (cluster: SimulatedCluster) => void> = {
    'peers have died': (cluster) => {
      for (const node of peers) cluster.kill(node);
    },
    'peers are frozen': (cluster) => {
      for (const node of peers) cluster.host(node).pause();
    },
    'clock is behind': (cluster) => {
      cluster.host('replica0').skewMs = -2_000;
    },
  };
  for (const [name, inject] of Object.entries(faults)) {
    it(`get UNAVAILABLE from a node whose ${name}`, async () => {
      const { cluster, time, acquire } = await start();
      await time.settle(acquire(1));
      const waiting = acquire(0).catch((error: QuorateError) => error);
      await time.advance(100);
      inject(cluster);
      const arriving = acquire(0).catch((error: QuorateError) => error);
      for (const error of await time.settle(Promise.all([waiting, arriving]), 15_000)) {
        assert.ok(error instanceof QuorateError && error.retryable);
        assert.equal(statusName(error.code), 'Unavailable', error.message);
      }
    });
  }

  it('never leave a lock held when they cancel at any moment before the grant', async () => {
    const { cluster, time, acquire, at } = await start();
    for (let afterMs = 0; afterMs < 8; afterMs++) {
      const cancel = new AbortController();
      const call = acquire(0, {}, cancel.signal).catch(() => undefined);
      for (const node of ['replica1', 'replica2']) cluster.host(node).pause();
      await time.advance(afterMs * 20);
      cancel.abort();
      await time.advance(5);
      for (const node of ['replica1', 'replica2']) cluster.host(node).resume();
      assert.equal(await call, undefined);
      const { lease } = await time.settle(acquire(1), 500);
      await time.settle(at(1).release(lease));
    }
  });

  it('are limited per node, but uncontended acquisitions are not', async () => {
    const { time, acquire } = await start({ nodes: 1, isDurable: false });
    const names = Array.from({ length: 600 }, (_, index) => `${index}`);
    await time.settle(Promise.all(names.map((name) => acquire(0, { name }))));
    const cancel = new AbortController();
    setMaxListeners(0, cancel.signal);
    const errors: string[] = [];
    const wait = (name: string) =>
      void acquire(0, { name }, cancel.signal).catch(({ message }) => errors.push(message));
    names.forEach(wait);
    await time.advance(500);
    assert.equal(errors.length, 100);
    assert.match(errors[0] ?? '', /limit of 500 different locks/);
    for (let count = 0; count < 3_600; count++) wait('0');
    await time.advance(500);
    assert.equal(errors.length, 104);
    assert.match(errors.at(-1) ?? '', /limit of 4096 open Acquire calls/);
    cancel.abort();
    await time.advance(500);
    assert.equal((await time.settle(acquire(0))).acquired, true);
  });
});
