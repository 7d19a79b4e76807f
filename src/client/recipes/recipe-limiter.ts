import { AsyncResource } from 'node:async_hooks';
import { withLastFailure } from '../../base/last-failure.ts';
import { timeoutMsDefault } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ConditionalKeys, ConditionalOutcome, RecipeContext } from '../../locks/context.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { abortWith, onAbort } from '../../runtime/on-abort.ts';
import { clientClosed } from '../../runtime/open-work.ts';
import { AdaptiveLimit, writesInFlightMax } from '../routing/adaptive-limit.ts';

/** The context of a client's recipes. Every request through `keys` counts towards the limit. */
export interface LimitedContext extends RecipeContext {
  readonly limiter: RecipeLimiter;
}

/** Adds a limiter to a context whose requests time out after `timeoutMs`. */
export function withLimiter<Context extends RecipeContext>(
  context: Context,
  timeoutMs = timeoutMsDefault,
): Context & LimitedContext {
  const limiter = new RecipeLimiter(context, timeoutMs);
  return { ...context, keys: limiter.keys, limiter };
}

type Signals = readonly (AbortSignal | undefined)[];

/** Queued work. */
interface Task {
  readonly start: () => void;
  readonly refuse: (error: QuorateError) => void;
}

const limitMin = 16;
/** How long queued work waits while no request succeeds. */
const stallMsMax = 10_000;
/** How long a closing client starts queued calls. With the grace that follows, it stays below 10 s. */
const closingMsMax = 3_000;
const queuedCallsMax = 65_536;

/**
 * Admission control for the recipes of one client. Without it, the writes of a burst time out with
 * unknown outcomes, and the releases time out behind them, which leaves locks without a holder.
 *
 * New calls and the reads of waiters queue while too many requests are in flight. Releases queue
 * only behind other releases, and renewals never queue, so holders displace new work. Other writes
 * need no queue, because each follows an admitted call or read. A running callback occupies no
 * capacity, so nested recipes cannot deadlock.
 */
class RecipeLimiter {
  readonly keys: ConditionalKeys;
  readonly #clock: Clock;
  readonly #problem: RecipeContext['problem'];
  readonly #calls: Task[] = [];
  readonly #reads: Task[] = [];
  readonly #releases: (() => void)[] = [];
  readonly #limit: AdaptiveLimit;
  #requestsInFlight = 0;
  /** Calls started since the last drain, whose first requests may not have been sent yet. */
  #startedCalls = 0;
  #releasesInFlight = 0;
  /** When a request last succeeded, or work began to queue. */
  #progressAtMs = 0;
  /** The latest retryable failure since {@link #progressAtMs}. */
  #lastFailure: QuorateError | undefined;
  #isDrainScheduled = false;
  /** Set while a call starts, so that its first read does not queue again. */
  #isStarting = false;
  #wasCallCancelled = false;

  constructor({ clock, keys, problem }: RecipeContext, timeoutMs: number) {
    this.#clock = clock;
    this.#problem = problem;
    this.#limit = new AdaptiveLimit(limitMin, writesInFlightMax, timeoutMs / 2);
    this.keys = {
      getEntry: (key) => this.#admit(this.#reads, () => this.#count(keys.getEntry(key))),
      put: (key, value, options) => this.#write(keys.put(key, value, options)),
      delete: (key, options) => this.#write(keys.delete(key, options)),
      watch: (range, options) => keys.watch(range, options),
    };
  }

  /**
   * Starts an acquisition once there is capacity, unless one of the signals is aborted first.
   *
   * @throws QuorateError CANCELLED or OVERLOADED if `acquire` was not called.
   */
  async admit<T>(acquire: () => Promise<T>, ...signals: Signals): Promise<T> {
    for (const signal of signals) if (signal?.aborted) throw cancelled(signal);
    const start = (): Promise<T> => {
      this.#scheduleDrain();
      this.#startedCalls++;
      this.#isStarting = true;
      const acquisition = acquire();
      this.#isStarting = false;
      return acquisition;
    };
    if (this.#calls.length < queuedCallsMax) return this.#admit(this.#calls, start, signals);
    // Callers that retry in a tight loop must not starve I/O.
    await sleep(this.#clock, 0);
    const message = `this client already has ${queuedCallsMax} queued recipe calls`;
    throw QuorateError.overloaded({ queued: queuedCallsMax }, message);
  }

  /** Makes the final write of a lease, ahead of all new work. */
  async release<T>(write: () => Promise<T>): Promise<T> {
    if (this.#limit.hasRoom(this.#releasesInFlight)) this.#releasesInFlight++;
    else await new Promise<void>((resolve) => this.#releases.push(resolve));
    try {
      return await write();
    } finally {
      this.#releasesInFlight--;
      while (this.#releases.length > 0 && this.#limit.hasRoom(this.#releasesInFlight)) {
        this.#releasesInFlight++;
        this.#releases.shift()?.();
      }
    }
  }

  /** Waits briefly for the queued calls to start, and refuses the rest; `undefined` if there are none. */
  emptyQueue(): Promise<void> | undefined {
    if (this.#calls.length === 0) return undefined;
    return new Promise((resolve) => {
      const timer = this.#clock.schedule(closingMsMax, () => this.#refuseQueued(clientClosed()));
      const end = (): void => {
        timer.cancel();
        resolve();
      };
      this.#wasCallCancelled = false;
      this.#calls.push({ start: end, refuse: end });
    });
  }

  #refuseQueued(error: QuorateError): void {
    for (const task of [...this.#calls.splice(0), ...this.#reads.splice(0)]) task.refuse(error);
  }

  get #hasQueued(): boolean {
    return this.#calls.length + this.#reads.length > 0;
  }

  get #hasCapacity(): boolean {
    return this.#limit.hasRoom(this.#requestsInFlight + this.#startedCalls);
  }

  #admit<T>(queue: Task[], work: () => Promise<T>, signals: Signals = []): Promise<T> {
    if (this.#isStarting || (this.#hasCapacity && !this.#hasQueued)) return work();
    if (!this.#hasQueued) {
      this.#progressAtMs = this.#clock.monotonicMs();
      this.#lastFailure = undefined;
    }
    // Trace events are published in the caller's async context.
    const scope = new AsyncResource('quorate:recipe');
    return new Promise((resolve, reject) => {
      const task: Task = {
        start: () => {
          stopListening();
          resolve(scope.runInAsyncScope(work));
        },
        refuse: (error) => {
          stopListening();
          reject(withLastFailure(error, this.#problem?.(this.#progressAtMs) ?? this.#lastFailure));
        },
      };
      const ending = new AbortController();
      const stopListening = abortWith(ending, signals);
      onAbort(ending.signal, () => {
        queue.splice(queue.indexOf(task), 1);
        this.#wasCallCancelled = true;
        task.refuse(cancelled(ending.signal));
      });
      queue.push(task);
    });
  }

  async #write(request: Promise<ConditionalOutcome>): Promise<ConditionalOutcome> {
    const sentAtMs = this.#clock.monotonicMs();
    const noteLatency = (): void => this.#limit.noteLatency(this.#clock.monotonicMs() - sentAtMs);
    try {
      const outcome = await this.#count(request);
      // A rejected write needs no fsync, so its latency would lower the minimum.
      if (outcome.applied) noteLatency();
      return outcome;
    } catch (thrown: unknown) {
      if (QuorateError.from(thrown).code === 'WRITE_TIMEOUT') noteLatency();
      throw thrown;
    }
  }

  async #count<T>(request: Promise<T>): Promise<T> {
    this.#requestsInFlight++;
    try {
      const response = await request;
      this.#progressAtMs = this.#clock.monotonicMs();
      this.#lastFailure = undefined;
      return response;
    } catch (thrown: unknown) {
      if (thrown instanceof QuorateError && thrown.retryable) this.#lastFailure = thrown;
      throw thrown;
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
      this.#refuseQueued(QuorateError.overloaded({ stalledMs: stallMsMax }, message));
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
}
