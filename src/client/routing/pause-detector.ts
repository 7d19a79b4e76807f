import type { ClockReading } from '../../model/clock-reading.ts';
import { type Clock, readClock, type Timer } from '../../runtime/clock.ts';

const checkEveryMs = 1_000;
/** Below the 3 s after which a node closes a connection that has not acknowledged its ping. */
const gapMsMax = 2_000;
/** More suspensions per second come from a test that advances a fake `Date`, and would starve calls. */
const suspensionsMax = 3;

/**
 * Detects that this process did not run for a while: its event loop was blocked, it was frozen, or
 * its host was suspended. Only the wall clock advances during a suspension.
 */
export class PauseDetector {
  readonly #clock: Clock;
  readonly #onPause: () => void;
  #checkedAt: ClockReading;
  #suspensions = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, onPause: () => void) {
    this.#clock = clock;
    this.#onPause = onPause;
    this.#checkedAt = readClock(clock);
  }

  start(): void {
    this.#suspensions = 0;
    this.check();
    this.#timer = this.#clock.schedule(checkEveryMs, () => this.start());
  }

  /** Reports a pause that has just ended, without waiting for the timer. */
  check(): void {
    const before = this.#checkedAt;
    const now = readClock(this.#clock);
    this.#checkedAt = now;
    const wasBlocked = now.monotonicMs - before.monotonicMs > gapMsMax;
    const hasJumped = now.realtimeMs - before.realtimeMs > gapMsMax;
    if (wasBlocked || (hasJumped && ++this.#suspensions <= suspensionsMax)) this.#onPause();
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
