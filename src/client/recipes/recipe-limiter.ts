import { AsyncResource } from 'node:async_hooks';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ConditionalKeys, ConditionalOutcome, RecipeContext } from '../../locks/context.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import { clientClosed } from '../../runtime/open-work.ts';

/** The context of a client's recipes. Every request through `keys` counts towards the limit. */
export interface LimitedContext extends RecipeContext {
  readonly limiter: RecipeLimiter;
}

/** Adds a limiter to a context. */
export function withLimiter<Context extends RecipeContext>(
  context: Context,
): Context & LimitedContext {
  const limiter = new RecipeLimiter(context);
  return { ...context, keys: limiter.keys, limiter };
}

/** Queued work. */
interface Task {
  readonly start: () => void;
  readonly refuse: (error: QuorateError) => void;
}

const limitMin = 16;
const limitInitial = 32;
const limitMax = 512;
/** Tolerated queueing delay. A renewal of the shortest lease times out after 325 ms. */
const delayMsMax = 100;
/** How long queued work waits while no request succeeds. */
const stallMsMax = 10_000;
const queuedCallsMax = 65_536;

/**
 * Admission control for the recipes of one client. Without it, the writes of a burst time out with
 * unknown outcomes, and the releases time out behind them, which leaves locks without a holder.
 *
 * New calls and the reads of waiters queue while too many requests are in flight. Releases queue
 * only behind other releases, and renewals never queue, so holders displace new work. Other writes
 * need no queue, because each follows an admitted call or read. A running callback occupies no
 * capacity, so nested recipes cannot deadlock.
 *
 * The limit follows the write latency, so that clients share a busy cluster and fill a slow link.
 */
class RecipeLimiter {
  readonly keys: ConditionalKeys;
  readonly #clock: Clock;
  readonly #calls: Task[] = [];
  readonly #reads: Task[] = [];
  readonly #releases: (() => void)[] = [];
  #limit = limitInitial;
  #requestsInFlight = 0;
  /** Calls started since the last drain, whose first requests may not have been sent yet. */
  #startedCalls = 0;
  #releasesInFlight = 0;
  #latencyMsMin = Number.POSITIVE_INFINITY;
  /** When a request last succeeded, or work began to queue. */
  #progressAtMs = 0;
  #isDrainScheduled = false;
  /** Set while a call starts, so that its first read does not queue again. */
  #isStarting = false;
  #wasCallCancelled = false;

  constructor({ clock, keys, openWork }: RecipeContext) {
    this.#clock = clock;
    this.keys = {
      getEntry: (key) => this.#admit(this.#reads, () => this.#count(keys.getEntry(key))),
      put: (key, value, options) => this.#write(keys.put(key, value, options)),
      delete: (key, options) => this.#write(keys.delete(key, options)),
      watch: (range, options) => keys.watch(range, options),
    };
    onAbort(openWork.signal, () => this.#refuseQueued(clientClosed()));
  }

  /**
   * Starts an acquisition once there is capacity.
   *
   * @throws QuorateError CANCELLED or OVERLOADED if `acquire` was not called.
   */
  async admit<T>(acquire: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (signal?.aborted) throw cancelled(signal);
    const start = (): Promise<T> => {
      this.#scheduleDrain();
      this.#startedCalls++;
      this.#isStarting = true;
      const acquisition = acquire();
      this.#isStarting = false;
      return acquisition;
    };
    if (this.#calls.length < queuedCallsMax) return this.#admit(this.#calls, start, signal);
    // Callers that retry in a tight loop must not starve I/O.
    await sleep(this.#clock, 0);
    const message = `this client already has ${queuedCallsMax} queued recipe calls`;
    throw QuorateError.overloaded({ queued: queuedCallsMax }, message);
  }

  /** Makes the final write of a lease, ahead of all new work. */
  async release<T>(write: () => Promise<T>): Promise<T> {
    if (this.#releasesInFlight < this.#limit) this.#releasesInFlight++;
    else await new Promise<void>((resolve) => this.#releases.push(resolve));
    try {
      return await write();
    } finally {
      this.#releasesInFlight--;
      while (this.#releases.length > 0 && this.#releasesInFlight < this.#limit) {
        this.#releasesInFlight++;
        this.#releases.shift()?.();
      }
    }
  }

  get #hasQueued(): boolean {
    return this.#calls.length + this.#reads.length > 0;
  }

  get #hasCapacity(): boolean {
    return this.#requestsInFlight + this.#startedCalls < this.#limit;
  }

  #admit<T>(queue: Task[], work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.#isStarting || (this.#hasCapacity && !this.#hasQueued)) return work();
    if (!this.#hasQueued) this.#progressAtMs = this.#clock.monotonicMs();
    // Trace events are published in the caller's async context.
    const scope = new AsyncResource('quorate:recipe');
    return new Promise((resolve, reject) => {
      const task: Task = {
        start: () => {
          stopListening?.();
          resolve(scope.runInAsyncScope(work));
        },
        refuse: (error) => {
          stopListening?.();
          reject(error);
        },
      };
      const cancel = (): void => {
        queue.splice(queue.indexOf(task), 1);
        this.#wasCallCancelled = true;
        task.refuse(cancelled(signal));
      };
      const stopListening = signal && onAbort(signal, cancel);
      queue.push(task);
    });
  }

  async #write(request: Promise<ConditionalOutcome>): Promise<ConditionalOutcome> {
    const sentAtMs = this.#clock.monotonicMs();
    let isApplied = false;
    try {
      const outcome = await this.#count(request);
      isApplied = outcome.applied;
      return outcome;
    } finally {
      this.#adjustLimit(this.#clock.monotonicMs() - sentAtMs, isApplied);
    }
  }

  /** A round of late writes halves the limit, and a round of prompt ones adds a quarter. */
  #adjustLimit(latencyMs: number, isApplied: boolean): void {
    // A rejected write needs no fsync, so its latency is no baseline.
    if (isApplied) this.#latencyMsMin = Math.min(this.#latencyMsMin, latencyMs);
    if (latencyMs > 2 * this.#latencyMsMin + delayMsMax) {
      this.#limit = Math.max(this.#limit - 1 / 2, limitMin);
    } else if (isApplied && (this.#hasQueued || this.#releases.length > 0)) {
      this.#limit = Math.min(this.#limit + 1 / 4, limitMax);
    }
  }

  async #count<T>(request: Promise<T>): Promise<T> {
    this.#requestsInFlight++;
    try {
      const response = await request;
      this.#progressAtMs = this.#clock.monotonicMs();
      return response;
    } finally {
      this.#requestsInFlight--;
      if (this.#hasQueued) this.#scheduleDrain();
    }
  }

  /** Deferred, so that the next requests of running calls take the capacity first. */
  #scheduleDrain(): void {
    if (this.#isDrainScheduled) return;
    this.#isDrainScheduled = true;
    this.#clock.schedule(0, () => this.#drain());
  }

  #drain(): void {
    this.#isDrainScheduled = false;
    this.#startedCalls = 0;
    if (!this.#hasQueued) return;
    if (this.#clock.monotonicMs() - this.#progressAtMs >= stallMsMax) {
      const message = `no request of this client's recipes has succeeded for ${stallMsMax} ms`;
      return this.#refuseQueued(QuorateError.overloaded({ stalledMs: stallMsMax }, message));
    }
    if (!this.#hasCapacity) return;
    // While callers time out in the queue, the oldest would time out before its grant arrives.
    const isNewestFirst = this.#wasCallCancelled;
    this.#wasCallCancelled = false;
    while (this.#hasCapacity && this.#hasQueued) {
      this.#reads.shift()?.start();
      (isNewestFirst ? this.#calls.pop() : this.#calls.shift())?.start();
    }
  }

  #refuseQueued(error: QuorateError): void {
    for (const task of [...this.#calls.splice(0), ...this.#reads.splice(0)]) task.refuse(error);
  }
}
