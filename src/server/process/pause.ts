import { type Clock, sleep } from '../../runtime/clock.ts';

const restMsMax = 50;
/** Timers are up to 2 ms late by themselves. What is more was spent waiting for others. */
const punctualMs = 2;
const waitingPatience = 20;
const waitedMsMax = 25;

/**
 * Rests for as long as a step took, or some times as long: clients' requests come first. Where processors are
 * busy the end of the rest comes late, and then it goes on for many times as long as that; but not for whoever
 * rests no longer than a step took, since that is urgent.
 */
export async function restAfter(clock: Clock, beganMs: number, times = 1): Promise<void> {
  const restsMs = clock.monotonicMs();
  const restMs = Math.min(restMsMax, restsMs - beganMs) * times;
  await sleep(clock, restMs);
  const waitedMs = clock.monotonicMs() - restsMs - restMs;
  if (waitedMs <= punctualMs || times === 1) return;
  await sleep(clock, Math.min(waitedMsMax, waitedMs) * waitingPatience);
}

/** Lets a background task rest between its steps, and cuts the rest short when it is to stop. */
export class Pause {
  readonly #clock: Clock;
  #wake: (() => void) | undefined;
  #isEnded = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether the task is to stop. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Settles after the delay, or at once when the task is to stop. One rest at a time. */
  rest(delayMs: number): Promise<void> {
    if (this.#isEnded) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#clock.schedule(delayMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  /** Ends the rest that is going on. */
  cut(): void {
    this.#wake?.();
  }

  end(): void {
    this.#isEnded = true;
    this.cut();
  }
}
