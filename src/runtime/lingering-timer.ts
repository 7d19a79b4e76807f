import type { Clock, Timer } from './clock.ts';

interface Periods {
  readonly everyMs: number;
  readonly lingerMs: number;
}

/** Ticks periodically from a use until `lingerMs` after the last one. */
export class LingeringTimer {
  readonly #clock: Clock;
  readonly #periods: Periods;
  readonly #onTick: (idleMs: number) => void;
  #timer: Timer | undefined;
  #isUsed = false;
  #isStopped = false;
  /** When the first tick after the last use ran, on the monotonic clock. */
  #idleSinceMs = 0;

  /** @param onTick receives a lower bound on the time since the last use. */
  constructor(clock: Clock, periods: Periods, onTick: (idleMs: number) => void) {
    this.#clock = clock;
    this.#periods = periods;
    this.#onTick = onTick;
  }

  noteUse(): void {
    this.#isUsed = true;
    if (!this.#isStopped) this.#timer ??= this.#schedule();
  }

  /** Ends the ticks for good. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(): Timer {
    return this.#clock.schedule(this.#periods.everyMs, () => this.#tick());
  }

  #tick(): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#isUsed) this.#idleSinceMs = nowMs;
    this.#isUsed = false;
    const idleMs = nowMs - this.#idleSinceMs;
    this.#timer = idleMs < this.#periods.lingerMs ? this.#schedule() : undefined;
    if (this.#timer !== undefined) this.#onTick(idleMs);
  }
}
