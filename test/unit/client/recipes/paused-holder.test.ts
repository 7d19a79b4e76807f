/** A holder that checks its signal right after a pause, before any timer has run. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { claim } from '../../../../src/client/recipes/claim.ts';
import { lead } from '../../../../src/client/recipes/lead.ts';
import { lock } from '../../../../src/client/recipes/lock.ts';
import type { LimitedContext } from '../../../../src/client/recipes/recipe-limiter.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';

const ttlMs = 30_000;
const lost = { code: 'LOCK_LOST' };

type Work = (signal: AbortSignal) => Promise<void>;

const recipes: Record<string, (process: LimitedContext, work: Work) => Promise<unknown>> = {
  lock: (process, work) => lock(process, 'a', { ttlMs }, ({ signal }) => work(signal)),
  claim: (process, work) => claim(process, 'a', { ttlMs }, ({ signal }) => work(signal)),
  lead: (process, work) => lead(process, 'a', { ttlMs }, work),
  'lead with a signal': (process, work) =>
    lead(process, 'a', { ttlMs, signal: new AbortController().signal }, work),
};

const checks: readonly ((signal: AbortSignal) => void)[] = [
  (signal) => assert.equal(signal.aborted, true),
  (signal) => assert.equal(signal.reason?.code, lost.code),
  (signal) => assert.throws(() => signal.throwIfAborted(), lost),
];

/** Returns the signal of a holder whose work never ends. */
async function signalOf(keys: MemoryKeys, start: (work: Work) => unknown): Promise<AbortSignal> {
  return keys.time.settle(
    new Promise((resolve) => start((signal) => new Promise(() => resolve(signal)))),
  );
}

for (const [name, run] of Object.entries(recipes)) {
  describe(`the signal of ${name}`, () => {
    it('reports the lost lease after a blocked event loop', async () => {
      for (const check of checks) {
        const keys = new MemoryKeys();
        const process = keys.process('p');
        const signal = await signalOf(keys, (work) => run(process, work));
        process.clock.pause();
        await keys.time.advance(ttlMs / 2);
        assert.equal(signal.aborted, false);
        await keys.time.advance(ttlMs / 2);
        // The wall clock must not be needed for this.
        process.clock.skewMs = -ttlMs;
        check(signal);
      }
    });

    it('reports the lost lease after a suspension that only the wall clock measures', async () => {
      for (const check of checks) {
        const keys = new MemoryKeys();
        const process = keys.process('p');
        const signal = await signalOf(keys, (work) => run(process, work));
        let aborts = 0;
        signal.addEventListener('abort', () => aborts++);
        process.clock.skewMs = ttlMs;
        check(signal);
        assert.equal(aborts, 1);
      }
    });

    it('survives a wall clock step once the lease is renewed', async () => {
      const keys = new MemoryKeys();
      const process = keys.process('p');
      const signal = await signalOf(keys, (work) => run(process, work));
      process.clock.skewMs = 10 * ttlMs;
      await keys.time.advance(1_100);
      assert.equal(signal.aborted, false);
    });
  });
}

describe('a lock whose wall clock passes the deadline', () => {
  it('returns its result if the release shows that it was still held', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const locked = lock(process, 'a', { ttlMs }, () => {
      process.clock.skewMs = ttlMs;
      return 7;
    });
    assert.equal(await keys.time.settle(locked), 7);
  });

  it('fails if another process took it', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const locked = lock(process, 'a', { ttlMs }, async ({ token }) => {
      await process.keys.put('lock:a', { holder: 'q' }, { ifVersion: token, ttlMs });
      process.clock.skewMs = ttlMs;
    });
    await assert.rejects(keys.time.settle(locked), lost);
  });

  it('is lost if the cluster cannot confirm it', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const startMs = keys.time.nowMs;
    let abortedAfterMs = Number.POSITIVE_INFINITY;
    const locked = lock(process, 'a', { ttlMs }, async ({ signal }) => {
      keys.fates.push('lost');
      const waiting = pause(process, ttlMs, signal);
      process.clock.skewMs = ttlMs;
      await waiting;
      abortedAfterMs = keys.time.nowMs - startMs;
    });
    await assert.rejects(keys.time.settle(locked), lost);
    assert.ok(abortedAfterMs < 4_000, `aborted after ${abortedAfterMs} ms`);
  });
});
