import { type Clock, sleep } from '../../runtime/clock.ts';

const stepMsMax = 50;
/** Normal timer jitter. Any further delay indicates CPU contention. */
const timerJitterMs = 2;
const lagBackoffFactor = 20;
const lagMsMax = 25;

/**
 * Throttles background work in favour of client requests: sleeps for `times` the duration of the
 * step that started at `beganMs`. If the timer fires late, the CPU is contended, and the sleep is
 * extended by a multiple of the lag. Urgent work (`times` of 1) skips the extension.
 */
export async function throttleAfter(clock: Clock, beganMs: number, times = 1): Promise<void> {
  const sleepStartMs = clock.monotonicMs();
  const sleepMs = Math.min(stepMsMax, sleepStartMs - beganMs) * times;
  await sleep(clock, sleepMs);
  const lagMs = clock.monotonicMs() - sleepStartMs - sleepMs;
  if (lagMs <= timerJitterMs || times === 1) return;
  await sleep(clock, Math.min(lagMsMax, lagMs) * lagBackoffFactor);
}

/** An interruptible sleep between the steps of a background task. */
export class Pause {
  readonly #clock: Clock;
  #interrupt: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether the task has been told to stop. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Resolves after the delay, or early if woken or stopped. Calls must not overlap. */
  sleep(delayMs: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#clock.schedule(delayMs, resolve);
      this.#interrupt = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  /** Interrupts the current sleep. */
  wake(): void {
    this.#interrupt?.();
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
  }
}
