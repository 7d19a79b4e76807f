import { QuorateError } from '../../base/quorate-error.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';

/** An update's place at the head of its queue. */
export interface QueueHead {
  /** Lets the next update start after `ms`, unless this method is called again first. */
  leaveAfter(ms: number): void;
  /** Lets the next update start. Idempotent. */
  leave(): void;
  /** Records a write, or else a conflict or a callback that has thrown. */
  noteAttempt(isApplied: boolean): void;
}

/** The updates that wait behind the head of a queue. */
interface Waiting {
  readonly starts: Set<() => void>;
  /** Whether one was refused or cancelled since the head started. */
  hasDropped: boolean;
  /** How many of the latest attempts in a row were applied. */
  writes: number;
}

/**
 * Runs one client's updates of a key one at a time. Of concurrent compare-and-sets only one applies,
 * and the others slow it down.
 *
 * The queue only avoids conflicts; atomicity rests on the compare-and-set. A slow update can
 * therefore leave the queue and continue beside its successors.
 */
export class UpdateQueue {
  readonly #clock: Clock;
  /** Has an entry for each key whose queue has a head. */
  readonly #keys = new Map<string, Waiting>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Waits for the earlier updates with this ID.
   *
   * @returns `undefined` if the wait ends, and a run of writes does not explain the delay.
   * @throws QuorateError OVERLOADED or CANCELLED
   */
  async enter(id: string, waitMs: number, signal?: AbortSignal): Promise<QueueHead | undefined> {
    const earlier = this.#keys.get(id);
    const waiting = earlier ?? { starts: new Set(), hasDropped: false, writes: 0 };
    if (earlier === undefined) this.#keys.set(id, waiting);
    else if (!(await this.#wait(waiting, waitMs, signal))) {
      if (signal?.aborted) throw cancelled(signal);
      if (waiting.writes > 1) throw overloaded();
      return undefined;
    }
    let timer: Timer | undefined;
    let hasLeft = false;
    const leave = (): void => {
      if (hasLeft) return;
      hasLeft = true;
      timer?.cancel();
      // While updates time out in the queue, the oldest has the least time left to succeed.
      const [startNext] = waiting.hasDropped ? [...waiting.starts].slice(-1) : waiting.starts;
      waiting.hasDropped = false;
      if (startNext === undefined) this.#keys.delete(id);
      else startNext();
    };
    const leaveAfter = (ms: number): void => {
      timer?.cancel();
      if (!hasLeft) timer = this.#clock.schedule(ms, leave);
    };
    const noteAttempt = (isApplied: boolean): void => {
      waiting.writes = isApplied ? waiting.writes + 1 : 0;
    };
    return { leave, leaveAfter, noteAttempt };
  }

  /** @returns whether the update has reached the head. */
  #wait(waiting: Waiting, waitMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve(false);
      const end = (isHead = true): void => {
        waiting.starts.delete(end);
        waiting.hasDropped ||= !isHead;
        timer.cancel();
        stopListening?.();
        resolve(isHead);
      };
      const timer = this.#clock.schedule(waitMs, () => end(false));
      const stopListening = signal && onAbort(signal, () => end(false));
      waiting.starts.add(end);
    });
  }
}

/** The error of an update that did not reach the head of its queue in time. */
export function overloaded(): QuorateError {
  const message = "this client's earlier updates of the key left too little of the timeout";
  return QuorateError.overloaded({}, message);
}
