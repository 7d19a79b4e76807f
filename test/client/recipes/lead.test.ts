/** Leaders that die, sleep and resign. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { lead } from '../../../src/client/recipes/lead.ts';
import { pause } from '../../../src/client/routing/backoff.ts';
import { MemoryKeys } from '../../support/memory-keys.ts';

/** Processes that stand for the same office, and who works at it, in order. */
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
  it('has one process work, and another one when that dies', async () => {
    const { keys, terms, leader } = candidates(['p', 'q', 'r']);
    await keys.time.advance(60_000);
    assert.equal(terms.length, 1);
    leader().process.clock.kill();
    await keys.time.advance(12_000);
    assert.equal(new Set(terms).size, 2);
  });

  it('passes on at once when the leader resigns, which ends it there', async () => {
    const { keys, terms, leader } = candidates(['p', 'q']);
    await keys.time.advance(1_000);
    const first = leader();
    first.stopping.abort();
    await keys.time.settle(first.ended);
    await keys.time.advance(600);
    assert.equal(terms.length, 2);
  });

  it('tells a leader that slept, which then stands again', async () => {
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

  it('stands again also if its work has ended before the alarm of a busy process', async () => {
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

  it('ends with what the work throws, and with the end of the work', async () => {
    const keys = new MemoryKeys();
    const failing = lead(keys.process('p'), 'a', {}, () => Promise.reject(new RangeError('no')));
    await assert.rejects(keys.time.settle(failing), RangeError);
    await keys.time.settle(lead(keys.process('p'), 'a', {}, () => undefined));
    assert.equal(keys.valueOf('lead:a'), undefined);
  });

  it('ends with its client, also once it has lost the lead by that', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    const closed = new QuorateError('CANCELLED', { mayHaveApplied: false });
    let refusals = -1;
    const put: typeof process.keys.put = (...request) => {
      if (refusals === -1) return process.keys.put(...request);
      // Whoever asks again at once, for ever, would freeze this test.
      return ++refusals > 100 ? new Promise(() => undefined) : Promise.reject(closed);
    };
    const leading = lead({ ...process, keys: { ...process.keys, put } }, 'a', {}, (signal) =>
      pause(process, 3_600_000, signal),
    );
    await keys.time.advance(1_000);
    refusals = 0;
    await assert.rejects(keys.time.settle(leading), { code: 'CANCELLED' });
  });

  it('ends when its client closes, for whoever leads and for whoever waits', async () => {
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

  it('waits for a cluster that does not answer, however long', async () => {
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
