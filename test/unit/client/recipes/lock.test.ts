/** Locks under process pauses, crashes, lost responses and clock skew, in virtual time. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { HeldLock } from '../../../../src/client/recipes/lease.ts';
import { lock } from '../../../../src/client/recipes/lock.ts';
import type { LimitedContext } from '../../../../src/client/recipes/recipe-limiter.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';
import type { SimulatedHost } from '../../../support/simulated-time.ts';

const ttlMs = 3_000;
const codeOf = (thrown: unknown) => QuorateError.from(thrown).code;

/** Holds the lock until the test releases it. `held` is the acquired lock. */
function holding(process: LimitedContext, options = { ttlMs }) {
  const state = { held: undefined as HeldLock | undefined, end: () => {} };
  const locked = lock(process, 'a', options, (held) => {
    state.held = held;
    return new Promise<string>((resolve) => {
      state.end = () => resolve('worked');
    });
  });
  const ended = process.openWork.add(locked);
  ended.catch(() => undefined);
  return Object.assign(state, { ended });
}

const tokenOf = ({ held }: ReturnType<typeof holding>) => held?.token ?? '';

describe('lock', () => {
  it('returns the result of the work and releases the lock', async () => {
    const keys = new MemoryKeys();
    assert.equal(await keys.time.settle(lock(keys.process('p'), 'a', {}, () => 7)), 7);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('is released when the work throws', async () => {
    const keys = new MemoryKeys();
    const failing = lock(keys.process('p'), 'a', {}, () => Promise.reject(new RangeError('no')));
    await assert.rejects(keys.time.settle(failing), RangeError);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('is renewed beyond its TTL and records the holding process', async () => {
    const keys = new MemoryKeys();
    const holder = holding(keys.process('web-3:4711'));
    await keys.time.advance(100);
    const other = holding(keys.process('web-4:12'));
    await keys.time.advance(60_000);
    assert.equal(holder.held?.signal.aborted, false);
    assert.ok(other.held === undefined, 'two hold it');
    assert.match(JSON.stringify(keys.valueOf('lock:a')), /"web-3:4711:/);
    holder.end();
    assert.equal(await keys.time.settle(holder.ended), 'worked');
    await keys.time.advance(600);
    assert.ok(tokenOf(other) > tokenOf(holder), 'the token has not grown');
  });

  it('passes to a waiter when its holder crashes', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    holding(process);
    await keys.time.advance(100);
    process.clock.kill();
    const other = holding(keys.process('q'));
    await keys.time.advance(ttlMs + 1_500);
    assert.ok(other.held !== undefined);
  });

  it('passes to a waiter on release without frequent polling', async () => {
    const keys = new MemoryKeys();
    const holder = holding(keys.process('p'));
    await keys.time.advance(100);
    keys.gets = 0;
    const other = holding(keys.process('q'));
    await keys.time.advance(60_000);
    assert.ok(keys.gets <= 12, `${keys.gets} gets in a minute`);
    holder.end();
    await keys.time.advance(60);
    assert.ok(other.held !== undefined, 'it has not passed on');
  });

  it('passes to a waiter even if the nodes do not support watches', async () => {
    const keys = new MemoryKeys();
    keys.watchFails = true;
    const holder = holding(keys.process('p'));
    await keys.time.advance(100);
    const other = holding(keys.process('q'));
    await keys.time.advance(10_000);
    holder.end();
    await keys.time.advance(600);
    assert.ok(other.held !== undefined, 'it has not passed on');
  });

  it('passes from a paused holder to a waiter, and the holder gets LOCK_LOST', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const holder = holding(process);
    await keys.time.advance(100);
    process.clock.pause();
    const other = holding(keys.process('q'));
    await keys.time.until(() => other.held !== undefined);
    process.clock.resume();
    await keys.time.advance(10);
    assert.equal(holder.held?.signal.aborted, true);
    holder.end();
    await assert.rejects(keys.time.settle(holder.ended), { code: 'LOCK_LOST' });
    assert.equal(other.held?.signal.aborted, false, 'the sleeper has taken it away from the other');
  });

  it('is not revived by a late renewal response', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const { clock } = process;
    // A resumed process handles pending responses before its timers.
    const schedule = (ms: number, run: () => void) => clock.schedule(ms + 200, run);
    const monotonicMs = () => clock.monotonicMs();
    const late = { schedule, monotonicMs, realtimeMs: monotonicMs };
    const holder = holding({ ...process, clock: late });
    await keys.time.until(() => keys.sent === 2);
    clock.pause();
    await keys.time.until(() => clock.monotonicMs() >= 1_000 + 2_300);
    clock.resume();
    await keys.time.advance(10);
    assert.equal(holder.held?.signal.aborted, true);
  });

  it('aborts a disconnected holder before another process can acquire it', async () => {
    const keys = new MemoryKeys();
    const holder = holding(keys.process('p'));
    await keys.time.advance(100);
    keys.faults = 1;
    await keys.time.until(() => holder.held?.signal.aborted === true);
    assert.ok(keys.time.nowMs - 1_000 < ttlMs - 500, 'it took too long');
  });

  it('stops waiting when aborted', async () => {
    const keys = new MemoryKeys();
    holding(keys.process('p'));
    await keys.time.advance(100);
    const patience = new AbortController();
    const waiting = lock(keys.process('q'), 'a', { signal: patience.signal }, () => 1);
    const failed = waiting.catch(codeOf);
    await keys.time.advance(1_000);
    patience.abort();
    assert.equal(await keys.time.settle(failed), 'CANCELLED');
  });

  it('stops waiting immediately when aborted during an outage', async () => {
    const keys = new MemoryKeys();
    keys.fates.push('unheard');
    const patience = new AbortController();
    const waiting = lock(keys.process('p'), 'a', { signal: patience.signal }, () => 1);
    const rejected = assert.rejects(waiting, { code: 'CANCELLED', mayHaveApplied: false });
    await keys.time.advance(500);
    patience.abort();
    const abortedAtMs = keys.time.nowMs;
    await keys.time.settle(rejected);
    assert.ok(keys.time.nowMs - abortedAtMs < 10, 'it has waited for the answer');
    // A lock granted after the abort is released.
    await keys.time.advance(3_000);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('is released after the work finishes when its client closes', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const holder = holding(process);
    await keys.time.advance(100);
    const other = holding(keys.process('q'));
    const next = holding(process);
    await keys.time.advance(100);
    const closed = process.openWork.end(process.clock);
    assert.equal(holder.held?.signal.aborted, true);
    await assert.rejects(keys.time.settle(next.ended), { code: 'CANCELLED' });
    // Longer than the TTL, so the lock must be renewed.
    await keys.time.advance(4_000);
    assert.ok(other.held === undefined, 'two hold it');
    holder.end();
    assert.equal(await keys.time.settle(holder.ended), 'worked');
    await keys.time.settle(Promise.resolve(closed));
    await keys.time.advance(60);
    assert.ok(other.held !== undefined, 'it has not passed on');
    assert.ok(next.held === undefined);
  });

  it('does not block close indefinitely', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    holding(process);
    await keys.time.advance(100);
    const closingAtMs = keys.time.nowMs;
    await keys.time.settle(Promise.resolve(process.openWork.end(process.clock)));
    assert.equal(keys.time.nowMs - closingAtMs, 5_000);
  });

  it('is released if its client closes just as the wait is aborted', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const patience = new AbortController();
    const waiting = lock(process, 'a', { signal: patience.signal }, () => 1).catch(codeOf);
    await keys.time.until(() => keys.sent === 1);
    patience.abort();
    assert.equal(await keys.time.settle(waiting), 'CANCELLED');
    await keys.time.settle(Promise.resolve(process.openWork.end(process.clock)));
    assert.deepEqual([keys.sent, keys.valueOf('lock:a')], [2, undefined]);
  });

  it('fails after 10 s if the cluster is unavailable', async () => {
    const keys = new MemoryKeys();
    keys.faults = 1;
    const failed = lock(keys.process('p'), 'a', {}, () => 1).catch(QuorateError.from);
    const error = await keys.time.settle(failed);
    assert.ok(error instanceof QuorateError && error.code === 'WRITE_TIMEOUT');
  });

  it('keeps mutual exclusion and increasing fencing tokens despite losses and pauses', async () => {
    for (let seed = 1; seed <= 40; seed++) await contend(seed);
  });
});

/** Processes that repeatedly acquire the lock while 10% of responses are lost. */
async function contend(seed: number): Promise<void> {
  const keys = new MemoryKeys(seed);
  keys.faults = 0.1;
  const { time, random } = keys;
  const endMs = time.nowMs + 60_000;
  /** Holders whose signal has not been aborted. */
  const holders = new Map<HeldLock, SimulatedHost>();
  let lastToken = '';
  let turns = 0;
  const run = async (name: string) => {
    const process = keys.process(name);
    while (time.nowMs < endMs) {
      const startMs = time.nowMs;
      const turn = lock(process, 'a', { ttlMs }, async (held) => {
        for (const [{ signal }, clock] of holders) {
          assert.ok(signal.aborted || clock.isPaused, `seed ${seed}: two holders at ${time.nowMs}`);
        }
        assert.ok(held.token > lastToken, `seed ${seed}: the token has not grown`);
        lastToken = held.token;
        turns++;
        holders.set(held, process.clock);
        if (random.fraction() < 0.1) sleep(process, random.below(2 * ttlMs));
        await pause(process, random.below(500));
        holders.delete(held);
      });
      await turn.catch((thrown: unknown) => {
        const { code } = QuorateError.from(thrown);
        // Five lost reads in a row exhaust the 10 s for which a waiter retries.
        const isSilence = code === 'READ_TIMEOUT' && time.nowMs - startMs >= 10_000;
        assert.ok(code === 'LOCK_LOST' || code === 'WRITE_TIMEOUT' || isSilence, String(thrown));
      });
    }
  };
  const sleep = ({ clock }: ReturnType<MemoryKeys['process']>, ms: number) => {
    clock.pause();
    time.at(time.nowMs + ms, () => clock.resume());
  };
  await time.settle(Promise.all(['p', 'q', 'r', 's'].map(run)), 200_000);
  assert.ok(turns > 20, `seed ${seed}: only ${turns} turns`);
}
