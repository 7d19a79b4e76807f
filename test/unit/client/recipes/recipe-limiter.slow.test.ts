/** Bursts of recipe calls against a store of limited capacity, in virtual time. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { claim } from '../../../../src/client/recipes/claim.ts';
import { lead } from '../../../../src/client/recipes/lead.ts';
import { lock } from '../../../../src/client/recipes/lock.ts';
import type { LimitedContext } from '../../../../src/client/recipes/recipe-limiter.ts';
import { type Registration, register } from '../../../../src/client/recipes/registration.ts';
import { runOnce } from '../../../../src/client/recipes/run-once.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';

/** A store that takes 250 writes a second, so that 500 concurrent writes begin to time out. */
function start() {
  const keys = new MemoryKeys();
  keys.workMs = 4;
  return { keys, time: keys.time, process: keys.process('p') };
}

const names = (count: number) => Array.from({ length: count }, (_, index) => String(index));

const heldLocks = (keys: MemoryKeys, count: number) =>
  names(count).filter((name) => keys.valueOf(`lock:${name}`) !== undefined).length;

/** Makes concurrent calls and counts their outcomes. */
async function burst(count: number, call: (name: string) => Promise<unknown>) {
  const outcomes: Record<string, number> = {};
  const describeError = (thrown: unknown) => {
    const { code, mayHaveApplied } = QuorateError.from(thrown);
    return mayHaveApplied ? `${code}, may have applied` : code;
  };
  const calls = names(count).map((name) => call(name).then(() => 'ok', describeError));
  for (const outcome of await Promise.all(calls)) outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  return outcomes;
}

describe('a burst of recipe calls', () => {
  const recipes = { lock, lead, claim, runOnce };
  for (const [kind, recipe] of Object.entries(recipes)) {
    it(`runs every ${kind} once, without a wasted write`, async () => {
      const { keys, time, process } = start();
      let runs = 0;
      const outcomes = burst(800, (name) => recipe(process, name, {}, () => void runs++));
      assert.deepEqual([await time.settle(outcomes), runs], [{ ok: 800 }, 800]);
      assert.equal(keys.sent, kind === 'runOnce' ? 800 : 1_600);
    });
  }

  it('from ten clients keeps the store busy and leaves no lock held', async () => {
    const { keys, time } = start();
    const processes = names(10).map((name) => keys.process(name));
    const processOf = (name: string) => processes[Number(name) % 10] as LimitedContext;
    const startMs = time.nowMs;
    const outcomes = burst(1_500, (name) => lock(processOf(name), name, {}, () => 1));
    assert.deepEqual([await time.settle(outcomes), heldLocks(keys, 1_500)], [{ ok: 1_500 }, 0]);
    assert.ok(time.nowMs - startMs < (2 * 1_500 * keys.workMs) / 0.9);
  });

  it('from twenty clients leaves no outcome unknown', async () => {
    const { keys, time } = start();
    const processes = names(20).map((name) => keys.process(name));
    const processOf = (name: string) => processes[Number(name) % 20] as LimitedContext;
    const outcomes = burst(2_000, (name) => lock(processOf(name), name, {}, () => 1));
    assert.deepEqual(await time.settle(outcomes), { ok: 2_000 });
  });

  it('does not starve the renewals and the release of a short lease', async () => {
    const { keys, time, process } = start();
    const held = lock(process, 'short', { ttlMs: 2_000 }, () => pause(process, 4_000));
    await time.advance(100);
    const outcomes = burst(1_000, (name) => lock(process, name, {}, () => 1));
    await time.settle(held, 4_300);
    assert.equal(keys.valueOf('lock:short'), undefined);
    assert.deepEqual(await time.settle(outcomes), { ok: 1_000 });
  });

  it('registers and deletes every key beside a short lease', async () => {
    const { keys, time, process } = start();
    const held = lock(process, 'short', { ttlMs: 2_000 }, () => pause(process, 8_000));
    const registrations: Registration[] = [];
    const outcomes = burst(1_000, async (name) => {
      registrations.push(await register(process, name, 'up', { ttlMs: 60_000 }, 2_000));
    });
    const stored = () => names(1_000).filter((name) => keys.valueOf(name) === 'up').length;
    assert.deepEqual([await time.settle(outcomes), stored()], [{ ok: 1_000 }, 1_000]);
    await time.settle(Promise.all([held, ...registrations.map((each) => each.close())]));
    assert.equal(stored(), 0);
  });

  it('releases locks that are all held together and all end together', async () => {
    const { keys, time, process } = start();
    const end = time.sleep(6_000);
    const outcomes = burst(800, (name) => lock(process, name, {}, () => end));
    await time.advance(5_900);
    assert.equal(heldLocks(keys, 800), 800);
    assert.deepEqual(await time.settle(outcomes), { ok: 800 });
    assert.deepEqual([heldLocks(keys, 800), keys.sent], [0, 1_600]);
  });

  it('from two clients gives each lock one holder at a time', async () => {
    const { keys, time, process } = start();
    const held = new Set<string>();
    const work = async (name: string) => {
      assert.ok(!held.has(name), `${name} has two holders`);
      held.add(name);
      await time.sleep(1_000);
      held.delete(name);
    };
    const bursts = [process, keys.process('q')].map((each) =>
      burst(200, (name) => lock(each, name, {}, () => work(name))),
    );
    assert.deepEqual(await time.settle(Promise.all(bursts)), [{ ok: 200 }, { ok: 200 }]);
    assert.equal(heldLocks(keys, 200), 0);
  });

  it('does not starve a short lease when many awaited locks expire together', async () => {
    const { keys, time, process } = start();
    const crashed = keys.process('q').keys;
    const options = { ifAbsent: true, ttlMs: 10_000 } as const;
    keys.workMs = 0;
    await time.settle(burst(400, (name) => crashed.put(`lock:${name}`, { holder: 'q' }, options)));
    keys.workMs = 4;
    const outcomes = burst(400, (name) => lock(process, name, {}, () => 1));
    await time.advance(8_000);
    await time.settle(lock(process, 'short', { ttlMs: 2_000 }, () => pause(process, 8_000)));
    assert.deepEqual(await time.settle(outcomes), { ok: 400 });
  });

  it('completes nested locks', async () => {
    const { time, process } = start();
    const inner = (name: string) => lock(process, `inner ${Number(name) % 5}`, {}, () => 1);
    const outcomes = burst(200, (name) => lock(process, name, {}, () => inner(name)));
    assert.deepEqual(await time.settle(outcomes), { ok: 200 });
  });

  it('keeps its rate while most callers time out', async () => {
    const { keys, time, process } = start();
    const endMs = time.nowMs + 6_000;
    let runs = 0;
    const outcomes = burst(600, async (name) => {
      await time.sleep(Number(name) * 2);
      for (let call = 0; time.nowMs < endMs; call++) {
        const timeout = new AbortController();
        time.at(time.nowMs + 1_000, () => timeout.abort());
        const work = () => time.nowMs < endMs && runs++;
        await lock(process, `${name} ${call}`, { signal: timeout.signal }, work).catch((error) =>
          assert.equal(error.code, 'CANCELLED'),
        );
      }
    });
    assert.deepEqual(await time.settle(outcomes), { ok: 600 });
    assert.ok(runs > (0.7 * 6_000) / (2 * keys.workMs), `only ${runs} ran`);
  });

  it('is cancelled by close, and leaves no lock held', async () => {
    const { keys, time, process } = start();
    const { openWork, clock } = process;
    const outcomes = burst(800, (name) => openWork.add(lock(process, name, {}, () => 1)));
    await time.advance(1_000);
    await time.settle(Promise.resolve(openWork.end(clock)), 1_000);
    assert.deepEqual(Object.keys(await outcomes), ['ok', 'CANCELLED']);
    assert.equal(heldLocks(keys, 800), 0);
  });

  it('is refused as not applied during an outage, except for candidates', async () => {
    const { keys, time, process } = start();
    keys.faults = 1;
    const outcomes = burst(800, (name) => runOnce(process, name, {}, () => 1));
    let hasLed = false;
    const campaign = lead(process, 'a', {}, () => {
      hasLed = true;
    });
    const { OVERLOADED = 0 } = await time.settle(outcomes, 25_000);
    assert.ok(OVERLOADED > 600, `only ${OVERLOADED} were refused`);
    keys.faults = 0;
    await time.settle(campaign);
    assert.ok(hasLed);
  });

  it('starts each queued call in the async context of its caller', async () => {
    const { time, process } = start();
    const storage = new AsyncLocalStorage<string>();
    const acquire = (name: string) => {
      assert.equal(storage.getStore(), name);
      return process.keys.getEntry(name);
    };
    const outcomes = burst(100, (name) =>
      storage.run(name, () => process.limiter.admit(() => acquire(name))),
    );
    assert.deepEqual(await time.settle(outcomes), { ok: 100 });
    storage.disable();
  });
});

describe('an abandoned lease is deleted before it expires', () => {
  it('if its release failed', async () => {
    const { keys, time, process } = start();
    const work = () => keys.fates.push(...Array<'lost'>(7).fill('lost'));
    await time.settle(lock(process, 'a', { ttlMs: 60_000 }, work));
    assert.notEqual(keys.valueOf('lock:a'), undefined);
    await time.advance(6_000);
    assert.equal(keys.valueOf('lock:a'), undefined);
  });

  it('if its caller never learned of the grant', async () => {
    const { keys, time, process } = start();
    keys.fates.push(...Array<'unheard'>(5).fill('unheard'));
    const claimed = claim(process, 'a', {}, () => assert.fail());
    await assert.rejects(time.settle(claimed), { code: 'WRITE_TIMEOUT' });
    assert.notEqual(keys.valueOf('claim:a'), undefined);
    await time.advance(2_000);
    assert.equal(keys.valueOf('claim:a'), undefined);
  });

  it('but never the lease of another holder', async () => {
    const { keys, time, process } = start();
    keys.fates.push(...Array<'lost'>(5).fill('lost'));
    await assert.rejects(time.settle(claim(process, 'a', {}, () => assert.fail())));
    const other = claim(keys.process('q'), 'a', {}, () => time.sleep(3_000).then(() => 7));
    assert.deepEqual(await time.settle(other), { done: true, answer: 7 });
  });
});
