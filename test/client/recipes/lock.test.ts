/** Locks in virtual time: processes that sleep and die, answers that are lost, clocks that disagree. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { RecipeContext } from '../../../src/client/recipes/context.ts';
import type { HeldLock } from '../../../src/client/recipes/lease.ts';
import { lock } from '../../../src/client/recipes/lock.ts';
import { pause } from '../../../src/client/routing/backoff.ts';
import { MemoryKeys } from '../../support/memory-keys.ts';
import type { SimulatedHost } from '../../support/simulated-time.ts';

const ttlMs = 3_000;
const codeOf = (thrown: unknown) => QuorateError.from(thrown).code;

/** Holds the lock until it is told to end; `held` is what it got. */
function holding(process: RecipeContext, options = { ttlMs }) {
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
  it('gives what the work returns, and the lock back', async () => {
    const keys = new MemoryKeys();
    assert.equal(await keys.time.settle(lock(keys.process('p'), 'a', {}, () => 7)), 7);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('gives the lock back when the work throws', async () => {
    const keys = new MemoryKeys();
    const failing = lock(keys.process('p'), 'a', {}, () => Promise.reject(new RangeError('no')));
    await assert.rejects(keys.time.settle(failing), RangeError);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('outlives its ttl while its holder lives, and says which process that is', async () => {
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

  it('passes to another when its holder dies', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    holding(process);
    await keys.time.advance(100);
    process.clock.kill();
    const other = holding(keys.process('q'));
    await keys.time.advance(ttlMs + 1_500);
    assert.ok(other.held !== undefined);
  });

  it('passes on as soon as it is free, without being asked for again and again', async () => {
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

  it('passes on also where nodes have no watches', async () => {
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

  it('is lost to a holder that slept, however early the others ask', async () => {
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

  it('is not revived by a renewal whose answer comes too late', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const { clock } = process;
    // A process that wakes up sees the answers that have come before it looks at its timers.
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

  it('is told to be lost before another can have it when the cluster is out of reach', async () => {
    const keys = new MemoryKeys();
    const holder = holding(keys.process('p'));
    await keys.time.advance(100);
    keys.faults = 1;
    await keys.time.until(() => holder.held?.signal.aborted === true);
    assert.ok(keys.time.nowMs - 1_000 < ttlMs - 500, 'it took too long');
  });

  it('ends a wait that is given up', async () => {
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

  it('ends a wait that is given up at once, also while the cluster does not answer', async () => {
    const keys = new MemoryKeys();
    keys.fates.push('unheard');
    const patience = new AbortController();
    const waiting = lock(keys.process('p'), 'a', { signal: patience.signal }, () => 1);
    const failed = waiting.catch(codeOf);
    await keys.time.advance(500);
    patience.abort();
    const abortedAtMs = keys.time.nowMs;
    assert.equal(await keys.time.settle(failed), 'CANCELLED');
    assert.ok(keys.time.nowMs - abortedAtMs < 10, 'it has waited for the answer');
    // What it may have got by then it gives back.
    await keys.time.advance(3_000);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('passes on when the client of its holder closes, once the work has ended', async () => {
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
    // Longer than the lock lasts: it is renewed.
    await keys.time.advance(4_000);
    assert.ok(other.held === undefined, 'two hold it');
    holder.end();
    assert.equal(await keys.time.settle(holder.ended), 'worked');
    await keys.time.settle(Promise.resolve(closed));
    await keys.time.advance(60);
    assert.ok(other.held !== undefined, 'it has not passed on');
    assert.ok(next.held === undefined);
  });

  it('does not keep a client open for ever', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    holding(process);
    await keys.time.advance(100);
    const closingAtMs = keys.time.nowMs;
    await keys.time.settle(Promise.resolve(process.openWork.end(process.clock)));
    assert.equal(keys.time.nowMs - closingAtMs, 5_000);
  });

  it('is given back if its client closes just when the wait for it is given up', async () => {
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

  it('gives up after 10 s when the cluster does not answer', async () => {
    const keys = new MemoryKeys();
    keys.faults = 1;
    const failed = lock(keys.process('p'), 'a', {}, () => 1).catch(QuorateError.from);
    const error = await keys.time.settle(failed);
    assert.ok(error instanceof QuorateError && error.code === 'WRITE_TIMEOUT');
  });

  it('has one holder at a time, with growing tokens, whatever is lost and whoever sleeps', async () => {
    for (let seed = 1; seed <= 40; seed++) await contend(seed);
  });
});

/** Processes that take the lock again and again while a tenth of the answers are lost. */
async function contend(seed: number): Promise<void> {
  const keys = new MemoryKeys(seed);
  keys.faults = 0.1;
  const { time, random } = keys;
  const endMs = time.nowMs + 60_000;
  /** Those who hold the lock and were not told otherwise. */
  const holders = new Map<HeldLock, SimulatedHost>();
  let lastToken = '';
  let turns = 0;
  const run = async (name: string) => {
    const process = keys.process(name);
    while (time.nowMs < endMs) {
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
        assert.ok(code === 'LOCK_LOST' || code === 'WRITE_TIMEOUT', String(thrown));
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
