import { Queue } from '../base/queue.ts';
import type { Clock } from './clock.ts';

/** The work allowed per event loop iteration. A unit is about 0.1 ms, the cost of a small message. */
const workMax = 128;
/**
 * A burst pauses this long after an iteration that took twice as long. Sending a large frame to a peer takes
 * many iterations, and heartbeats wait behind it.
 */
const restMs = 25;

/** The work of encoding or decoding some bytes. */
export function workOfBytes(bytes: number): number {
  return bytes / 4_096;
}

interface Waiting {
  readonly task: () => void;
  readonly work: number;
  readonly isCancelled: (() => boolean) | undefined;
}

/**
 * Spreads a burst of work over event loop iterations, in FIFO order, so that heartbeats and other
 * requests are served in between. Outside a burst, work runs at once.
 */
export class Pacer {
  readonly #clock: Clock;
  readonly #waiting = new Queue<Waiting>();
  #work = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param work the cost of the task and of the promise callbacks that it triggers.
   * @param isCancelled if it returns true when the task is due, the task is dropped and delays no other.
   */
  run(task: () => void, work = 1, isCancelled?: () => boolean): void {
    this.#waiting.push({ task, work, isCancelled });
    this.#runWaiting();
  }

  #runWaiting(): void {
    while (this.#work < workMax) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      if (next.isCancelled?.()) continue;
      if (this.#work === 0) this.#scheduleNextIteration();
      this.#work += next.work;
      next.task();
    }
  }

  #scheduleNextIteration(): void {
    const clock = this.#clock;
    const startMs = clock.monotonicMs();
    const begin = () => {
      this.#work = 0;
      this.#runWaiting();
    };
    clock.schedule(0, () => {
      const isHeavy = this.#work >= workMax && clock.monotonicMs() - startMs > 2 * restMs;
      if (isHeavy && !this.#waiting.isEmpty) clock.schedule(restMs, begin);
      else begin();
    });
  }
}
