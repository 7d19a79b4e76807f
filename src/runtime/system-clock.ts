import type { Clock, Timer } from './clock.ts';
import { runFakedTicks, scheduleInRealTime } from './real-timers.ts';

/** The machine's clock, with an offset for tests in which the clocks of nodes differ. */
export class SystemClock implements Clock {
  readonly #offsetMs: () => number;

  /** @param offsetMs returns the offset to add to the wall clock; 0 by default. */
  constructor(offsetMs: () => number = () => 0) {
    this.#offsetMs = offsetMs;
    // An application's tests may fake `process.nextTick` with Jest or Sinon, which stalls grpc-js.
    // Patch the fake clock, if one is installed, so that it runs queued ticks automatically.
    runFakedTicks();
  }

  monotonicMs(): number {
    // Fake timers replace `performance.now` and `process.hrtime`, but not `process.uptime`.
    return process.uptime() * 1_000;
  }

  realtimeMs(): number {
    return Date.now() + this.#offsetMs();
  }

  schedule(delayMs: number, callback: () => void): Timer {
    return scheduleInRealTime(delayMs, callback);
  }
}
