import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clockAtMs, clockToMs } from '../../../../src/model/version.ts';
import {
  clockDriftMsMax,
  HybridClock,
  isTooFarAhead,
} from '../../../../src/server/protocol/hybrid-clock.ts';
import { fc } from '../../../support/fast-check.ts';

const nowMs = 1_767_225_600_000;

/** A random sequence of wall time steps, observations and issued values. */
const history = fc.array(
  fc.tuple(
    // Mostly within few milliseconds, so that several clocks are made in one.
    fc.oneof({ weight: 3, arbitrary: fc.nat({ max: 2 }) }, fc.integer({ min: -700, max: 700 })),
    fc.option(fc.tuple(fc.integer({ min: -900, max: 900 }), fc.integer({ min: 0, max: 0xffff }))),
  ),
  { minLength: 1, maxLength: 60 },
);

describe('HybridClock', () => {
  it('issues values above all issued or observed ones, and within the drift limit', async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const clock = new HybridClock();
        let greatest = -1n;
        for (const [offsetMs, seen] of steps) {
          const realtimeMs = nowMs + offsetMs;
          if (seen !== null) {
            const other = clockAtMs(realtimeMs + seen[0]) | BigInt(seen[1]);
            const isTaken = clock.observe(other, realtimeMs);
            assert.equal(isTaken, seen[0] <= clockDriftMsMax);
            if (isTaken && other > greatest) greatest = other;
          }
          const made = clock.next(realtimeMs);
          const earliest = clockAtMs(realtimeMs) > greatest ? clockAtMs(realtimeMs) : greatest + 1n;
          if (made === undefined) {
            assert.ok(clockToMs(earliest) > realtimeMs + clockDriftMsMax);
            continue;
          }
          assert.equal(made, earliest);
          assert.ok(clockToMs(made) <= realtimeMs + clockDriftMsMax);
          greatest = made;
        }
      }),
    );
  });

  it('merges a clock exactly at the drift limit, but not one 1 ms beyond it', () => {
    const clock = new HybridClock();
    const limit = clockAtMs(nowMs + 500);
    assert.equal(clock.observe(clockAtMs(nowMs + 501), nowMs), false);
    assert.equal(clock.next(nowMs), clockAtMs(nowMs));
    assert.equal(clock.observe(limit, nowMs), true);
    assert.equal(clock.next(nowMs), limit + 1n);
  });

  it('issues distinct values within one millisecond', () => {
    const clock = new HybridClock();
    assert.equal(clock.next(nowMs), clockAtMs(nowMs));
    assert.equal(clock.next(nowMs), clockAtMs(nowMs) + 1n);
  });

  it('carries into the next millisecond when the counter overflows', () => {
    const clock = new HybridClock();
    clock.observe(clockAtMs(nowMs) | 0xffffn, nowMs);
    assert.equal(clock.next(nowMs), clockAtMs(nowMs + 1));
  });

  it('stops at the drift limit and resumes when time advances', () => {
    const clock = new HybridClock();
    const last = clockAtMs(nowMs + 500) | 0xffffn;
    clock.observe(last, nowMs);
    assert.equal(clock.next(nowMs), undefined);
    assert.equal(clock.next(nowMs), undefined);
    assert.equal(clock.next(nowMs + 1), last + 1n);
  });

  it('follows the wall time when that is ahead', () => {
    const clock = new HybridClock();
    clock.next(nowMs);
    assert.equal(clock.next(nowMs + 10.7), clockAtMs(nowMs + 10));
  });
});

describe('isTooFarAhead', () => {
  it('is true beyond 500 ms, regardless of the counter', () => {
    assert.equal(isTooFarAhead(clockAtMs(nowMs + 500) | 0xffffn, nowMs), false);
    assert.equal(isTooFarAhead(clockAtMs(nowMs + 501), nowMs), true);
  });
});
