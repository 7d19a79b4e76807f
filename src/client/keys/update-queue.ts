import { cancelled } from '../../runtime/cancelled.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';

/** An update's place at the head of its queue. */
export interface QueueHead {
  /** Lets the next update start after `ms`, unless this method is called again first. */
  leaveAfter(ms: number): void;
  /** Lets the next update start. Idempotent. */
  leave(): void;
}

/** An update that waits behind the head of a queue. */
interface Waiter {
  /** Whether its callback has run, so that only its write is left. */
  readonly hasValue: boolean;
  readonly end: (isHead: boolean) => void;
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
  readonly #keys = new Map<string, Set<Waiter>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Waits for the earlier updates with this ID.
   *
   * @returns `undefined` at `endMs`, or if the update is dismissed.
   * @throws QuorateError CANCELLED
   */
  async enter(
    id: string,
    endMs: number,
    hasValue: boolean,
    signal: AbortSignal | undefined,
  ): Promise<QueueHead | undefined> {
    const waiters = this.#keys.get(id) ?? new Set();
    if (!this.#keys.has(id)) this.#keys.set(id, waiters);
    else if (!(await this.#wait(waiters, endMs, hasValue, signal))) {
      if (signal?.aborted) throw cancelled(signal);
      return undefined;
    }
    let timer: Timer | undefined;
    let hasLeft = false;
    const leave = (): void => {
      if (hasLeft) return;
      hasLeft = true;
      timer?.cancel();
      const [next] = waiters;
      if (next === undefined) this.#keys.delete(id);
      else next.end(true);
    };
    const leaveAfter = (ms: number): void => {
      timer?.cancel();
      if (!hasLeft) timer = this.#clock.schedule(ms, leave);
    };
    return { leave, leaveAfter };
  }

  /** Ends the wait of the updates whose callbacks have not run. */
  dismiss(id: string): void {
    for (const { hasValue, end } of this.#keys.get(id) ?? []) if (!hasValue) end(false);
  }

  #wait(
    waiters: Set<Waiter>,
    endMs: number,
    hasValue: boolean,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const waitMs = endMs - this.#clock.monotonicMs();
    return new Promise((resolve) => {
      if (waitMs <= 0 || signal?.aborted) return resolve(false);
      const end = (isHead: boolean): void => {
        waiters.delete(waiter);
        timer.cancel();
        stopListening?.();
        resolve(isHead);
      };
      const waiter = { hasValue, end };
      const timer = this.#clock.schedule(waitMs, () => end(false));
      const stopListening = signal && onAbort(signal, () => end(false));
      waiters.add(waiter);
    });
  }
}
