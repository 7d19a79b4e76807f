import type { Execution } from '../base/execution.ts';
import type { QuorateError } from '../base/quorate-error.ts';
import type { Ticket } from '../model/queue-state.ts';
import type { CreateOptions } from './create.ts';
import type { Grant } from './grant.ts';
import type { TicketOwner } from './lock-queue.ts';

/** The settings of one wait for a lock. */
export interface WaitOptions
  extends Pick<TicketOwner, 'waiterId'>,
    Pick<CreateOptions, 'onAttempt'> {
  readonly ttlMs: number;
  /** Whether the caller would renew a lease that is granted now before it starts to work. */
  readonly renewsAtOnce?: () => boolean;
  /** Records the writes of a lease for this waiter. */
  readonly execution: Execution;
  /** How long to keep trying while the cluster does not respond. */
  readonly retryForMs: number;
  /** Called with each failure while the waiter waits, and with `undefined` whenever the lock's state is learned. */
  readonly onProblem?: ((problem: QuorateError | undefined) => void) | undefined;
  /** Set for `tryLock`, which must end soon and with a definite outcome if the cluster is unavailable. */
  readonly triesOnce?: boolean;
  /** See `CreateOptions.skipsIfHeld`. */
  readonly skipsIfHeld?: boolean;
  /** Replaces the name of this process in the holder ID. */
  readonly label?: string | undefined;
  /** Called whenever the lock is found held. It may return an error that ends the wait. */
  readonly onHeld?: () => QuorateError | undefined;
}

/** A local caller that waits for a lock. */
export interface LockWaiter extends WaitOptions, TicketOwner {
  readonly arrivedAtMs: number;
  readonly resolve: (grant: Grant) => void;
  readonly reject: (error: QuorateError) => void;
}

/**
 * The local waiters of one lock, in the order of their tickets and then of their arrival. A **ticket**
 * is a numbered place in the queue that all clients share; see LockQueue.
 *
 * A cancelled waiter with a `waiterId` can be **suspended**: it is never granted the lock, but keeps
 * its ticket for a retry of the call with the same ID.
 */
export class LockWaiters {
  #all = new Set<LockWaiter>();
  /** Cancelled waiters that only keep a ticket for their retry. */
  readonly #suspended = new Set<LockWaiter>();

  /** Includes suspended waiters. */
  get size(): number {
    return this.#all.size;
  }

  get all(): Iterable<LockWaiter> {
    return { [Symbol.iterator]: () => this.#all.values() };
  }

  /** The next waiter to serve. */
  get first(): LockWaiter | undefined {
    for (const waiter of this.#all) if (!this.#suspended.has(waiter)) return waiter;
    return undefined;
  }

  get newest(): LockWaiter | undefined {
    return [...this.#all].findLast((waiter) => !this.#suspended.has(waiter));
  }

  /** Adds a waiter, in place of a suspended one with the same ID if there is one. */
  add(waiter: LockWaiter): void {
    this.#all.add(waiter);
    if (waiter.waiterId === undefined) return;
    const earlier = [...this.#suspended].find(({ waiterId }) => waiterId === waiter.waiterId);
    if (earlier !== undefined) this.#replace(earlier, waiter);
  }

  #replace(earlier: LockWaiter, retry: LockWaiter): void {
    retry.ticket = undefined;
    retry.proposed = placeOf(earlier);
    this.delete(earlier);
    this.sort();
  }

  /**
   * @returns whether the waiter was suspended. It is not if it has no ID or no ticket, or if its retry
   * has already arrived, which then inherits the ticket.
   */
  suspend(waiter: LockWaiter): boolean {
    const hasPlace = this.#all.has(waiter) && placeOf(waiter) !== undefined;
    if (!hasPlace || waiter.waiterId === undefined) return false;
    // A retry that is forwarded by another node can arrive before the cancellation.
    const last = [...this.#all].findLast(({ waiterId }) => waiterId === waiter.waiterId) ?? waiter;
    if (last === waiter) this.#suspended.add(waiter);
    else this.#replace(waiter, last);
    return last === waiter;
  }

  dropSuspended(): void {
    for (const waiter of this.#suspended) this.delete(waiter);
  }

  delete(waiter: LockWaiter): void {
    this.#all.delete(waiter);
    this.#suspended.delete(waiter);
  }

  /** @returns false if the waiter no longer wants the lock. */
  grant(waiter: LockWaiter, grant: Grant): boolean {
    if (this.#suspended.has(waiter) || !this.#all.delete(waiter)) return false;
    waiter.resolve(grant);
    return true;
  }

  /** Ends each wait for which `errorOf` returns an error. */
  rejectWith(errorOf: (waiter: LockWaiter) => QuorateError | undefined): void {
    for (const waiter of this.#all) {
      const error = this.#suspended.has(waiter) ? undefined : errorOf(waiter);
      if (error === undefined) continue;
      this.delete(waiter);
      waiter.reject(error);
    }
  }

  /** Restores the order after tickets were assigned. */
  sort(): void {
    const numberOf = (waiter: LockWaiter): number =>
      placeOf(waiter)?.number ?? Number.MAX_SAFE_INTEGER;
    this.#all = new Set([...this.#all].sort((left, right) => numberOf(left) - numberOf(right)));
  }
}

function placeOf({ ticket, proposed }: LockWaiter): Ticket | undefined {
  return ticket ?? proposed;
}
