/** Leader election with crashes, pauses and resignations. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { lead } from '../../../../src/client/recipes/lead.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';

/** Candidates in one election, and the sequence of leaders. */
function candidates(names: readonly string[]) {
  const keys = new MemoryKeys();
  const terms: string[] = [];
  const processes = names.map((name) => {
    const process = keys.process(name);
    const stopping = new AbortController();
    const led = lead(process, 'a', { signal: stopping.signal }, async (signal) => {
      terms.push(name);
      while (!signal.aborted) await pause(process, 1_000, signal);
    });
    const ended = process.openWork.add(led);
    return { name, process, stopping, ended };
  });
  const leader = () => {
    const found = processes.find(({ name }) => name === terms.at(-1));
    assert.ok(found !== undefined, 'nobody leads');
    return found;
  };
  return { keys, terms, leader, processes };
}

describe('lead', () => {
  it('elects one leader and fails over when it crashes', async () => {
    const { keys, terms, leader } = candidates(['p', 'q', 'r']);
    await keys.time.advance(60_000);
    assert.equal(terms.length, 1);
    leader().process.clock.kill();
    await keys.time.advance(12_000);
    assert.equal(new Set(terms).size, 2);
  });

  it('hands over immediately and returns when the leader resigns', async () => {
    const { keys, terms, leader } = candidates(['p', 'q']);
    await keys.time.advance(1_000);
    const first = leader();
    first.stopping.abort();
    await keys.time.settle(first.ended);
    await keys.time.advance(600);
    assert.equal(terms.length, 2);
  });

  it('aborts a paused leader, which then campaigns again', async () => {
    const { keys, terms, leader } = candidates(['p', 'q']);
    await keys.time.advance(1_000);
    const first = leader();
    first.process.clock.pause();
    await keys.time.advance(15_000);
    first.process.clock.resume();
    await keys.time.advance(1_000);
    assert.equal(terms.length, 2);
    leader().process.clock.kill();
    await keys.time.advance(12_000);
    assert.deepEqual(terms, [first.name, terms[1], first.name]);
  });

  it('campaigns again if the work returns before an overdue expiry timer fires', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const { clock } = process;
    const schedule = (ms: number, run: () => void) => clock.schedule(ms + 20_000, run);
    const monotonicMs = () => clock.monotonicMs();
    const busy = { ...process, clock: { schedule, monotonicMs, realtimeMs: monotonicMs } };
    const ends: (() => void)[] = [];
    const leading = lead(busy, 'a', {}, () => new Promise((resolve) => ends.push(resolve)));
    await keys.time.advance(15_000);
    ends[0]?.();
    await keys.time.until(() => ends.length === 2);
    ends[1]?.();
    await keys.time.settle(leading);
  });

  it('settles when the work throws or returns', async () => {
    const keys = new MemoryKeys();
    const failing = lead(keys.process('p'), 'a', {}, () => Promise.reject(new RangeError('no')));
    await assert.rejects(keys.time.settle(failing), RangeError);
    await keys.time.settle(lead(keys.process('p'), 'a', {}, () => undefined));
    assert.equal(keys.valueOf('lead:a'), undefined);
  });

  it('stops when its client is closed, even after losing leadership as a result', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const closed = new QuorateError('CANCELLED', { mayHaveApplied: false });
    let refusals = -1;
    const put: typeof process.keys.put = (...request) => {
      if (refusals === -1) return process.keys.put(...request);
      // An endless retry loop without a delay would hang this test.
      return ++refusals > 100 ? new Promise(() => undefined) : Promise.reject(closed);
    };
    const leading = lead({ ...process, keys: { ...process.keys, put } }, 'a', {}, (signal) =>
      pause(process, 3_600_000, signal),
    );
    await keys.time.advance(1_000);
    refusals = 0;
    await assert.rejects(keys.time.settle(leading), { code: 'CANCELLED' });
  });

  it('returns for both leader and candidates when their clients close', async () => {
    const { keys, terms, leader, processes } = candidates(['p', 'q']);
    await keys.time.advance(1_000);
    const first = leader();
    const closing = first.process.openWork.end(first.process.clock);
    await keys.time.settle(Promise.all([closing, first.ended]));
    await keys.time.advance(600);
    assert.equal(terms.length, 2, 'it has not passed on');
    const others = processes.map(({ process }) => process.openWork.end(process.clock));
    await keys.time.settle(Promise.all([...others, ...processes.map(({ ended }) => ended)]));
    assert.equal(keys.valueOf('lead:a'), undefined);
  });

  it('waits indefinitely for an unavailable cluster', async () => {
    const keys = new MemoryKeys();
    keys.faults = 1;
    let hasLed = false;
    const leading = lead(keys.process('p'), 'a', {}, () => {
      hasLed = true;
    });
    await keys.time.advance(120_000);
    assert.equal(hasLed, false);
    keys.faults = 0;
    await keys.time.settle(leading);
    assert.ok(hasLed);
  });
});
