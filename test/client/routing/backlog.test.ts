/** The backlog estimate that drives client-side load shedding. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Backlog } from '../../../src/client/routing/backlog.ts';

/** Simulates 10 responses every 10 ms, at a fixed latency and number of pending calls. */
function answering(backlog: Backlog, waitedMs: number, pending: number, fromMs = 0, forMs = 1_000) {
  for (let ms = fromMs; ms < fromMs + forMs; ms += 10)
    backlog.noteResponse(10, waitedMs, pending, ms);
}

/** The same load on a node that was previously fast. */
function late(waitedMs = 800, pending = 800): Backlog {
  const backlog = new Backlog(2);
  answering(backlog, waitedMs, pending);
  return backlog;
}

describe('a backlog', () => {
  it('rejects a call that would queue for more than half its timeout', () => {
    const backlog = late();
    assert.equal(Math.round(backlog.waitMs(1_000)), 1_000);
    assert.deepEqual(
      [900, 1_100].map((pending) => backlog.isTooLongFor(2_000, pending)),
      [false, true],
    );
    assert.deepEqual(
      [500, 1_000, 1_700].map((withinMs) => backlog.isTooLongFor(withinMs, 800)),
      [true, true, false],
    );
  });

  it('admits any burst while latency is low', () => {
    assert.equal(late(400).isTooLongFor(2_000, 60_000), false);
  });

  it('does not mistake network latency for queueing', () => {
    const backlog = new Backlog(600);
    answering(backlog, 610, 610);
    assert.equal(backlog.isTooLongFor(2_000, 10_000), false);
    answering(backlog, 1_200, 1_200, 1_000);
    assert.equal(backlog.isTooLongFor(2_000, 10_000), true);
  });

  it('does not mistake distant replicas for queueing, but sheds for a slow node', () => {
    const shedsAt = (fastestMs: number) => {
      const backlog = new Backlog(2);
      for (let tick = 0; tick < 100; tick++)
        backlog.noteResponse(1, tick % 4 === 0 ? fastestMs : 1_200, 24, tick * 50);
      return backlog.isTooLongFor(2_000, 24);
    };
    assert.deepEqual([300, 1_100].map(shedsAt), [false, true]);
  });

  it('ignores a few pending calls and resets once drained', () => {
    assert.equal(late().isTooLongFor(20, 15), false);
    const done = late();
    done.noteResponse(10, 900, 15, 1_000);
    assert.equal(done.isTooLongFor(2_000, 60_000), false);
    const idle = late();
    idle.clear();
    assert.deepEqual([idle.isTooLongFor(2_000, 60_000), idle.waitMs(60_000)], [false, 0]);
  });

  it('tracks a change in node speed within a second', () => {
    for (const perTenMs of [2, 40]) {
      const backlog = late();
      for (let ms = 1_000; ms < 2_000; ms += 10) backlog.noteResponse(perTenMs, 800, 800, ms);
      const waitMs = backlog.waitMs(1_000);
      const trueMs = 10_000 / perTenMs;
      assert.ok(Math.abs(Math.log(waitMs / trueMs)) < Math.log(2), `${waitMs}, not ${trueMs} ms`);
    }
  });

  it('is detected from abandoned calls when all responses are late', () => {
    const backlog = new Backlog(2);
    for (let ms = 0; ms < 500; ms += 10) {
      backlog.givenUp(100);
      backlog.noteResponse(10, undefined, 1_000, ms);
    }
    assert.deepEqual(
      [20, 90].map((pending) => backlog.isTooLongFor(100, pending)),
      [false, true],
    );
    assert.equal(backlog.isTooLongFor(1_000, 10_000), false, 'a patient one was not met yet');
  });

  it('is not overestimated after a single stall', () => {
    const backlog = late();
    backlog.noteResponse(10, 800, 800, 3_000);
    assert.ok(backlog.waitMs(1_000) < 1_500, `${backlog.waitMs(1_000)} ms`);
  });
});
