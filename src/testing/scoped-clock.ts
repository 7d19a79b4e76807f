import type { Clock, Timer } from '../runtime/clock.ts';

/** The clock of one run of a node: whatever the run has scheduled is cancelled when it ends. */
export class ScopedClock implements Clock {
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();
  #isOver = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  realtimeMs(): number {
    return this.#clock.realtimeMs();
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

  /** Cancels all timers, and all that will be scheduled later. */
  end(): void {
    this.#isOver = true;
    for (const timer of [...this.#timers]) timer.cancel();
  }
}
