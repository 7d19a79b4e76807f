import type { Clock, Timer } from '../runtime/clock.ts';

/** A clock for one run of a node. Ending it cancels all of that run's timers. */
export class ScopedClock implements Clock {
  readonly #clock: Clock;
  readonly #realtimeMs: () => number;
  readonly #timers = new Set<Timer>();
  #isOver = false;

  /** @param realtimeMs replaces the wall clock of `clock`. */
  constructor(clock: Clock, realtimeMs: () => number = () => clock.realtimeMs()) {
    this.#clock = clock;
    this.#realtimeMs = realtimeMs;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  realtimeMs(): number {
    return this.#realtimeMs();
  }

  schedule(delayMs: number, callback: () => void): Timer {
    if (this.#isOver) return { cancel: () => undefined };
    const inner = this.#clock.schedule(delayMs, () => {
      this.#timers.delete(timer);
      callback();
    });
    const timer: Timer = {
      cancel: () => {
        this.#timers.delete(timer);
        inner.cancel();
      },
    };
    this.#timers.add(timer);
    return timer;
  }

  /** Cancels pending timers and ignores future ones. */
  end(): void {
    this.#isOver = true;
    for (const timer of [...this.#timers]) timer.cancel();
  }
}
