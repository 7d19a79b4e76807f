/**
 * Tests `first_ttl` in LockService: a short TTL that applies until the first renewal, so that a
 * grant that never reaches its caller blocks the lock only briefly.
 *
 * `first`, `second` and `third` are the lock's replicas. Time is simulated, and
 * `time.settle(promise, limitMs)` fails if the promise takes longer than the limit.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decodeText } from '../../../../src/base/bytes.ts';
import { takeReachedPaths } from '../../../../src/base/rare-paths.ts';
import { durationToMs, durationToWire } from '../../../../src/wire/version-proto.ts';
import { nodeFaults } from '../../../support/cluster/node-faults.ts';
import { forwarded, startSharedLock as start } from '../../../support/workloads/shared-lock.ts';

const request = { ttl: durationToWire(60_000), firstTtl: durationToWire(3_000) };
/** A holder may rely on its TTL, less 10% for clock drift and 500 ms for clock skew. */
const validMsOf = (ttlMs: number) => 0.9 * ttlMs - 500;

describe('a grant with a first TTL', () => {
  for (const isForwarded of [false, true]) {
    it(`excludes others for as long as it states, and then expires, ${isForwarded ? 'forwarded' : 'local'}`, async () => {
      for (const waitMs of [0, 700, 4_000, 15_000]) {
        const { time, first, second, third, at, acquire, holdWhile } = await start();
        let sentMs = 0;
        const wait = () => {
          sentMs = time.nowMs;
          return acquire(second, request);
        };
        const { lease, waiting } = isForwarded
          ? await holdWhile(wait)
          : { ...(await time.settle(acquire(first))), waiting: wait() };
        await time.advance(waitMs);
        const [grant] = await time.settle(Promise.all([waiting, at(first).release(lease)]));
        const validUntilMs = sentMs + (durationToMs(grant?.validFor) ?? 0);
        const grantedMs = time.nowMs;
        // `validFor` includes 90% of the wait, so about 2,200 ms less 10% of the wait remain: 1,800
        // ms after a wait of 4 s, but only 700 ms after 15 s.
        if (waitMs < 10_000) assert.ok(validUntilMs > grantedMs + 1_500, `after ${waitMs} ms`);
        // The lock is free after the first TTL of 3 s, but not within the 500 ms skew margin.
        await time.settle(acquire(third), 3_500);
        assert.ok(time.nowMs > validUntilMs + 500, `after ${waitMs} ms`);
      }
    });
  }

  it('does not count a slow write as part of the wait', async () => {
    const { cluster, time, first, acquire } = await start();
    await time.settle(acquire(first, { name: 'warm-up' }));
    for (const node of cluster.names) cluster.disk(node).fileSystem.slownessMs = 300;
    const { validFor } = await time.settle(acquire(first, request));
    // Rounding to 100 ms ignores the time before the write, but would not hide the disk delay.
    assert.equal(Math.round((durationToMs(validFor) ?? 0) / 100) * 100, validMsOf(3_000));
  });

  it('gets the full TTL with its first renewal', async () => {
    const { time, first, second, third, at, acquire } = await start();
    const { lease } = await time.settle(acquire(first, request));
    assert.equal(
      durationToMs((await time.settle(at(second).renew(lease))).validFor),
      validMsOf(60_000),
    );
    await time.advance(validMsOf(60_000));
    assert.equal((await time.settle(acquire(third, { noWait: true }))).acquired, false);
  });

  it('lasts no longer than its TTL', async () => {
    const { time, first, second, acquire } = await start();
    const grant = await time.settle(acquire(first, { ...request, ttl: durationToWire(2_000) }));
    assert.equal(Math.round((durationToMs(grant.validFor) ?? 0) / 100) * 100, validMsOf(2_000));
    await time.settle(acquire(second), 2_500);
  });

  for (const [name, fail] of Object.entries(nodeFaults)) {
    it(`blocks the lock for at most that TTL if its node ${name} before it responds`, async () => {
      let pauseMsMax = 0;
      for (let delayMs = 0; delayMs < 16; delayMs++) {
        const { cluster, time, first, second, acquire } = await start();
        acquire(first, request).catch(() => undefined);
        await time.advance(delayMs);
        fail(cluster, first);
        const failedMs = time.nowMs;
        await time.settle(acquire(second), 4_000);
        pauseMsMax = Math.max(pauseMsMax, time.nowMs - failedMs);
      }
      // At least one fault must leave a lease behind, which blocks the lock for about 3 s.
      assert.ok(pauseMsMax > 2_500, 'no fault came after the write of the lease');
    });
  }

  it('does not make each new waiter write to a lock whose holder renews rarely', async (context) => {
    const { cluster, time, first, acquire } = await start();
    await time.settle(acquire(first, { ttl: request.ttl }));
    const { mock } = context.mock.method(cluster.engine(first).parts.coordinator, 'writeIf');
    for (let waiter = 0; waiter < 40; waiter++) {
      acquire(first, request).catch(() => undefined);
      await time.advance(250);
    }
    const writes = mock.calls.filter(({ arguments: [{ key }] }) => decodeText(key) === 'lock:a');
    // The waiters arrive over 10 s, and a node attempts a takeover at most once every 4 s.
    assert.ok(writes.length > 0 && writes.length <= 3, `${writes.length} writes`);
  });

  it('keeps the rate of a lock whose waits exceed half a second', async () => {
    const { cluster, rateThrough } = await start();
    const few = await rateThrough(cluster.names, 30, 3_000, request);
    const many = await rateThrough(cluster.names, 300, 3_000, request);
    // By Little's law, 300 callers wait over 500 ms on average at under 300 / 500 grants per ms.
    assert.ok(many / 3_000 < 300 / 500, 'the waits are too short');
    assert.ok(many >= 0.85 * few, `${many} against ${few} grants`);
    assert.ok(takeReachedPaths().has(forwarded));
  });
});
