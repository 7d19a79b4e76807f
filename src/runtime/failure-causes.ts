import type { Clock } from './clock.ts';

const causesMax = 8;
const overflowIntervalMs = 600_000;

/**
 * Selects the failed attempts of one outage that are worth logging: the first of each cause. Causes
 * may alternate, so comparing with the previous one is not enough. Their text may also differ every
 * time, so after eight causes only one passes every ten minutes.
 */
export class FailureCauses {
  readonly #clock: Clock;
  readonly #seen = new Set<string>();
  #loggedAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a failure. @returns whether to log it. */
  add(cause: string): boolean {
    if (this.#seen.has(cause)) return false;
    const nowMs = this.#clock.monotonicMs();
    if (this.#seen.size < causesMax) this.#seen.add(cause);
    else if (nowMs - this.#loggedAtMs < overflowIntervalMs) return false;
    this.#loggedAtMs = nowMs;
    return true;
  }

  /** Ends the outage. */
  clear(): void {
    this.#seen.clear();
  }
}
