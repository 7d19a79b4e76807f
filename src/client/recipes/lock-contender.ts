import { QuorateError } from '../../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../routing/backoff.ts';
import type { RecipeContext } from './context.ts';
import { create } from './create.ts';
import { Lease } from './lease.ts';
import { LockQueue, type TicketOwner } from './lock-queue.ts';
import { ReleaseWatch } from './release-watch.ts';

/** A local caller that waits for a lock. */
export interface LockWaiter extends TicketOwner {
  readonly ttlMs: number;
  readonly arrivedAtMs: number;
  /** How long to keep trying while the cluster does not respond. */
  readonly patienceMs: number;
  readonly resolve: (lease: Lease) => void;
  readonly reject: (error: QuorateError) => void;
}

/** How often a held lock is read in case the watch has stalled. */
const heldPollMs = 5_000;
/** How often a free lock that is reserved for other waiters is read, per waiter ahead. */
const reservedPollMs = 20;
const reservedPollMsMax = 250;

/** The running contenders of each client, by key. */
const running = new WeakMap<RecipeContext, Map<string, LockContender>>();

/**
 * Competes for one lock on behalf of all waiters in a client, and serves them in arrival order.
 * The load on the cluster therefore grows with the number of clients, not of waiters.
 */
export class LockContender {
  readonly #context: RecipeContext;
  readonly #key: string;
  readonly #queue: LockQueue | undefined;
  readonly #release: ReleaseWatch;
  readonly #waiters = new Set<LockWaiter>();
  /** The holder's latest version, and when this client first read it. */
  #seen: { readonly version: string; readonly sinceMs: number } | undefined;
  #respondedAtMs = 0;
  #failures = 0;

  /** @param isFair whether to queue behind the waiters of other clients. */
  static of(context: RecipeContext, key: string, isFair: boolean): LockContender {
    return running.get(context)?.get(key) ?? new LockContender(context, key, isFair);
  }

  private constructor(context: RecipeContext, key: string, isFair: boolean) {
    this.#context = context;
    this.#key = key;
    this.#queue = isFair ? new LockQueue(context, key) : undefined;
    this.#release = new ReleaseWatch(context, key);
  }

  add(waiter: LockWaiter): void {
    this.#waiters.add(waiter);
    const contenders = running.get(this.#context) ?? new Map<string, LockContender>();
    if (contenders.has(this.#key)) return this.#release.wake();
    running.set(this.#context, contenders.set(this.#key, this));
    void this.#context.openWork.add(this.#run());
  }

  remove(waiter: LockWaiter): void {
    this.#waiters.delete(waiter);
    this.#release.wake();
  }

  async #run(): Promise<void> {
    for (let isFirst = true; this.#waiters.size > 0; isFirst = false) {
      try {
        await this.#step(isFirst);
        this.#respondedAtMs = this.#context.clock.monotonicMs();
      } catch (thrown: unknown) {
        this.#rejectOverdue(QuorateError.from(thrown));
        await pause(this.#context, jitteredBackoffMs(this.#context, this.#failures++));
      }
      await this.#leaveQueueIfIdle();
    }
    running.get(this.#context)?.delete(this.#key);
    this.#release.close();
  }

  async #step(isFirst: boolean): Promise<void> {
    const { clock, keys } = this.#context;
    const queue = this.#queue;
    const startMs = clock.monotonicMs();
    // Most locks are free at the first attempt. Later, a get does not delay the holder's renewals
    // as a failing conditional write would.
    const held = isFirst ? undefined : await keys.getEntry(this.#key);
    const mayBeFree = held?.value === undefined;
    if (mayBeFree) await queue?.read();
    const [first] = this.#waiters;
    if (first === undefined) return;
    const isReserved = mayBeFree && queue !== undefined && queue.reservedMs(first) > 0;
    if (mayBeFree ? !isReserved : this.#isUnrenewed(held.version, first))
      await this.#tryLock(first);
    if (this.#waiters.size === 0) return;
    const recheckMs = await this.#publish();
    if (!isReserved) return this.#release.wait(recheckMs);
    // The first step has not read the lock, so it cannot tell whether the queue is stalled.
    if (!isFirst) await this.#yieldToEarlier(queue, first, startMs);
  }

  /** After clocks are set back, an abandoned lease reads as held long after it can be taken over. */
  #isUnrenewed(version: string, { ttlMs }: LockWaiter): boolean {
    const nowMs = this.#context.clock.monotonicMs();
    if (this.#seen?.version !== version) this.#seen = { version, sinceMs: nowMs };
    return nowMs - this.#seen.sinceMs >= ttlMs;
  }

  /** @returns how long the next step may be delayed. */
  async #publish(): Promise<number> {
    if ((await this.#queue?.publish(this.#waiters)) === false)
      return jitteredBackoffMs(this.#context, this.#failures++);
    this.#failures = 0;
    return heldPollMs;
  }

  async #yieldToEarlier(queue: LockQueue, waiter: LockWaiter, sinceMs: number): Promise<void> {
    const pollMs = reservedPollMs * queue.ticketsBefore(waiter).length;
    await this.#release.wait(Math.min(pollMs, reservedPollMsMax, queue.reservedMs(waiter)));
    // A long pause of this process is no evidence against other waiters.
    queue.addStall(Math.min(this.#context.clock.monotonicMs() - sinceMs, 2 * reservedPollMsMax));
  }

  async #tryLock(waiter: LockWaiter): Promise<void> {
    const creation = await create(this.#context, this.#key, waiter.ttlMs, 0);
    if (!creation.isCreated) return;
    this.#queue?.skipTo(waiter);
    const lease = new Lease(this.#context, this.#key, waiter.ttlMs, creation);
    // The response may have come after the lease expired or the waiter gave up.
    if (!lease.signal.aborted && this.#waiters.delete(waiter)) waiter.resolve(lease);
    else await lease.release();
  }

  /** A ticket left behind would delay the next waiter by the grace period. */
  async #leaveQueueIfIdle(): Promise<void> {
    for (let attempt = 0; attempt < 3 && this.#waiters.size === 0; attempt++) {
      if ((await this.#queue?.publish(this.#waiters)) !== false) return;
      await pause(this.#context, jitteredBackoffMs(this.#context, attempt));
    }
  }

  #rejectOverdue(error: QuorateError): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const waiter of this.#waiters) {
      const silentMs = nowMs - Math.max(this.#respondedAtMs, waiter.arrivedAtMs);
      if (error.retryable && silentMs < waiter.patienceMs) continue;
      this.#waiters.delete(waiter);
      waiter.reject(error);
    }
  }
}
