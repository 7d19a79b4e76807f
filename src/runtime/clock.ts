import type { ClockReading } from '../model/clock-reading.ts';

/**
 * The only source of time outside `runtime/`. It is injected so that the simulator can run hours of
 * cluster time in a second and replay them from a seed.
 */

/** Cancels a scheduled call that has not run yet; does nothing after that. */
export interface Timer {
  cancel(): void;
}

/** A monotonic time that processes on one machine can compare, until the machine reboots. */
export interface Uptime {
  readonly bootId: string;
  readonly ms: number;
}

export interface Clock {
  /** Milliseconds since some start; never goes back. For deadlines and durations. */
  monotonicMs(): number;
  /** Milliseconds since 1970; may step either way. For versions and display. */
  realtimeMs(): number;
  /** `undefined` if the platform does not identify its boots. */
  uptime?(): Uptime | undefined;
  /** Calls back once after `delayMs`; 0 means once the current turn of the event loop is over. */
  schedule(delayMs: number, callback: () => void): Timer;
}

/** Reads both times of a clock at the same moment. */
export function readClock(clock: Clock): ClockReading {
  return { realtimeMs: clock.realtimeMs(), monotonicMs: clock.monotonicMs() };
}

/** Resolves after a delay. */
export function sleep(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.schedule(delayMs, resolve));
}

/** Waits for a promise, but at most `waitMs`. @returns whether it resolved in time. */
export function awaitWithin(
  clock: Clock,
  promise: Promise<unknown>,
  waitMs: number,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = clock.schedule(waitMs, () => resolve(false));
    promise.finally(() => timer.cancel()).then(() => resolve(true), reject);
  });
}
