/**
 * Timers that keep running while an application's tests use fake timers (node:test, Jest, Vitest,
 * Sinon). Network calls take real time, so a faked timer would leave them waiting forever.
 */
import timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import type { Timer } from './clock.ts';

// Captured at import, before most tests install their fakes.
const { setTimeout, clearTimeout, setImmediate, clearImmediate } = timers;
const areNative = Object.entries({ setTimeout, clearTimeout, setImmediate, clearImmediate }).every(
  ([name, captured]) => captured.name === name && !('clock' in captured),
);

/** Implements `Clock.schedule`. */
export function scheduleInRealTime(delayMs: number, callback: () => void): Timer {
  runFakedTicks();
  if (!areNative) return scheduleWithPromises(delayMs, callback);
  if (delayMs <= 0) {
    const immediate = setImmediate(callback);
    return { cancel: () => clearImmediate(immediate) };
  }
  const timeout = setTimeout(callback, delayMs);
  return { cancel: () => clearTimeout(timeout) };
}

/** A slower fallback for fakes installed before the import. None replaces these prototype methods. */
function scheduleWithPromises(delayMs: number, callback: () => void): Timer {
  const native: typeof scheduler = Object.getPrototypeOf(scheduler);
  const cancellation = new AbortController();
  const { signal } = cancellation;
  const due =
    delayMs <= 0 ? native.yield.call(scheduler) : native.wait.call(scheduler, delayMs, { signal });
  due.then(
    () => signal.aborted || callback(),
    () => undefined,
  );
  return { cancel: () => cancellation.abort() };
}

/** The part of a `@sinonjs/fake-timers` clock that replaces `process.nextTick`. */
interface FakeClock {
  loopLimit: number;
  nextTick(...args: unknown[]): void;
  runMicrotasks(): void;
}

let adoptedClock: FakeClock | undefined;

/**
 * Jest and Sinon also fake `process.nextTick`, without which grpc-js delivers no response. This makes
 * their queue of ticks run by itself. Their timers still wait for the test to advance them.
 */
export function runFakedTicks(): void {
  const { clock } = process.nextTick as { readonly clock?: FakeClock };
  if (clock === undefined || clock === adoptedClock) return;
  adoptedClock = clock;
  const { nextTick, runMicrotasks } = clock;
  const runQueued = (): void => {
    // The clock would take the ticks of many concurrent calls for an infinite loop.
    const { loopLimit } = clock;
    clock.loopLimit = Number.POSITIVE_INFINITY;
    runMicrotasks();
    clock.loopLimit = loopLimit;
  };
  const runSoon = (): void => void Promise.resolve().then(runQueued);
  clock.nextTick = (...args) => {
    nextTick(...args);
    runSoon();
  };
  runSoon();
}
