import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Lease } from '../../../../src/client/recipes/lease.ts';
import { lock } from '../../../../src/client/recipes/lock.ts';
import type { LimitedContext } from '../../../../src/client/recipes/recipe-limiter.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';

const queueKey = 'lock:a#quorate-waiters';
const hold = (process: LimitedContext, ms: number): Promise<void> =>
  lock(process, 'a', {}, () => pause(process, ms));

/** A held lock with waiters whose processes have been killed. */
async function withDeadWaiters(count: number) {
  const keys = new MemoryKeys();
  const released = hold(keys.process('holder'), 5_000);
  await keys.time.advance(100);
  for (let index = 0; index < count; index++) {
    const process = keys.process(`dead${index}`);
    void hold(process, 0);
    await keys.time.advance(100);
    process.clock.kill();
  }
  return { keys, released };
}

describe('the waiters of a lock', () => {
  it('are served in arrival order across clients, however long the lock is held', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const keys = new MemoryKeys(seed);
      const clients = ['p', 'q', 'r', 's'].map((name) => keys.process(name));
      const calls: Promise<unknown>[] = [hold(keys.process('holder'), seed * 6_000)];
      const served: number[] = [];
      for (let index = 0; index < 20; index++) {
        await keys.time.advance(100);
        calls.push(lock(keys.random.pick(clients), 'a', {}, () => served.push(index)));
      }
      await keys.time.settle(Promise.all(calls), 100_000);
      assert.deepEqual(served, [...Array(20).keys()], `seed ${seed}`);
      await keys.time.advance(100);
      assert.equal(keys.valueOf(queueKey), undefined);
    }
  });

  it('acquire it equally often when each relocks immediately', async () => {
    const keys = new MemoryKeys();
    const endMs = keys.time.nowMs + 20_000;
    const workers = Array.from({ length: 12 }, async (_, index) => {
      const process = keys.process(`p${index}`);
      let turns = 0;
      for (; keys.time.nowMs < endMs; turns++) await hold(process, 20);
      return turns;
    });
    const turns = await keys.time.settle(Promise.all(workers));
    assert.ok(Math.min(...turns) >= 20 && Math.max(...turns) - Math.min(...turns) <= 2, `${turns}`);
  });

  for (const count of [1, 30]) {
    it(`skip ${count} dead waiters within 3 s`, async () => {
      const { keys, released } = await withDeadWaiters(count);
      const served = hold(keys.process('live'), 0);
      await keys.time.settle(released);
      await keys.time.settle(served, 3_000);
      await keys.time.settle(hold(keys.process('next'), 0), 200);
    });
  }

  it('skip a dead waiter even if each gives up after 200 ms', async () => {
    const { keys, released } = await withDeadWaiters(1);
    await keys.time.settle(released);
    let isServed = false;
    for (let attempt = 0; attempt < 20 && !isServed; attempt++) {
      const timeout = new AbortController();
      const call = lock(keys.process('p'), 'a', { signal: timeout.signal }, () => true);
      keys.time.at(keys.time.nowMs + 200, () => timeout.abort());
      isServed = await keys.time.settle(call.catch(() => false));
    }
    assert.ok(isServed);
  });

  it('leave the queue when they cancel', async () => {
    const { keys } = await withDeadWaiters(0);
    const cancel = new AbortController();
    const call = lock(keys.process('p'), 'a', { signal: cancel.signal }, () => 1);
    await keys.time.advance(100);
    assert.match(
      JSON.stringify(keys.valueOf(queueKey)),
      /^{"tickets":\[{"client":"\w+","number":1}\],"stalledMs":0}$/,
    );
    cancel.abort();
    await assert.rejects(call, { code: 'CANCELLED' });
    await keys.time.advance(100);
    assert.equal(keys.valueOf(queueKey), undefined);
  });

  it('exclude clients that ignore the queue, and overwrite a malformed queue', async () => {
    const keys = new MemoryKeys();
    const options = { ttlMs: 30_000, retryForMs: 10_000, signal: undefined };
    const malformed = { tickets: [null], stalledMs: 0 };
    await keys.time.settle(
      keys.process('x').keys.put(queueKey, malformed, { ifAbsent: true, ttlMs: 60_000 }),
    );
    let counter = 0;
    const workers = [true, false, true, false].map(async (isFair) => {
      const process = keys.process('p');
      for (let turn = 0; turn < 10; turn++) {
        const lease = await Lease.acquire(process, 'lock:a', { ...options, isFair });
        const read = counter;
        await pause(process, 30);
        counter = read + 1;
        await lease.release();
      }
    });
    await keys.time.settle(Promise.all(workers));
    assert.equal(counter, 40);
  });
});
