/** The estimates by which a gate refuses calls. `lane.test.ts` covers the calls that it holds back. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { NodeGate } from '../../../../src/client/routing/node-gate.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** A gate whose number of pending calls is scripted. */
function start(roundTripMs = 2) {
  let passed = 0;
  let nowMs = 0;
  const gate = new NodeGate({
    clock: new SimulatedHost(new SimulatedTime()),
    roundTripMs: () => roundTripMs,
    passed: () => passed,
    send: () => undefined,
  });
  const at = (pending: number): NodeGate => {
    passed = pending;
    return gate;
  };
  const respond = (count: number, waitedMs: number, pending: number, afterMs = 10): void => {
    nowMs += afterMs;
    at(pending).noteWait(count, waitedMs);
    gate.noteResponses(count, nowMs);
  };
  /** One second of responses, at a fixed latency and number of pending calls. */
  const run = (waitedMs: number, pending: number, perTenMs = 10): void => {
    for (let tick = 0; tick < 100; tick++) respond(perTenMs, waitedMs, pending);
  };
  return { at, respond, run };
}

describe('a node gate', () => {
  it('refuses a call that would queue for more than half its timeout', () => {
    const { at, run } = start();
    run(800, 800);
    assert.equal(Math.round(at(1_000).waitMs), 1_000);
    assert.deepEqual(
      [900, 1_100].map((pending) => at(pending).isTooBusyFor(2_000)),
      [false, true],
    );
    assert.deepEqual(
      [500, 1_000, 1_700].map((withinMs) => at(800).isTooBusyFor(withinMs)),
      [true, true, false],
    );
  });

  it('admits any burst while latency is low', () => {
    const { at, run } = start();
    run(400, 800);
    assert.equal(at(60_000).isTooBusyFor(2_000), false);
  });

  it('does not mistake network latency for queueing', () => {
    const { at, run } = start(600);
    run(610, 610);
    assert.equal(at(10_000).isTooBusyFor(2_000), false);
    run(1_200, 1_200);
    assert.equal(at(10_000).isTooBusyFor(2_000), true);
  });

  it('does not mistake distant replicas for queueing, but sheds for a slow node', () => {
    const shedsAt = (fastestMs: number) => {
      const { at, respond } = start();
      for (let tick = 0; tick < 100; tick++) respond(1, tick % 4 === 0 ? fastestMs : 1_200, 24, 50);
      return at(24).isTooBusyFor(2_000);
    };
    assert.deepEqual([300, 1_100].map(shedsAt), [false, true]);
  });

  it('ignores a few pending calls and resets once drained', () => {
    const { at, respond, run } = start();
    run(800, 800);
    assert.equal(at(15).isTooBusyFor(20), false);
    respond(10, 900, 15);
    assert.deepEqual([at(60_000).isTooBusyFor(2_000), at(60_000).waitMs], [false, 0]);
  });

  it('tracks a change in node speed within a second', () => {
    for (const perTenMs of [2, 40]) {
      const { at, run } = start();
      run(800, 800);
      run(800, 800, perTenMs);
      const { waitMs } = at(1_000);
      const trueMs = 10_000 / perTenMs;
      assert.ok(Math.abs(Math.log(waitMs / trueMs)) < Math.log(2), `${waitMs}, not ${trueMs} ms`);
    }
  });

  it('does not overestimate the wait after a single stall', () => {
    const { at, respond, run } = start();
    run(800, 800);
    respond(10, 800, 800, 2_000);
    assert.ok(at(1_000).waitMs < 1_500, `${at(1_000).waitMs} ms`);
  });
});
