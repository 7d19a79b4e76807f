import { QuorateError } from '../../base/quorate-error.ts';
import type { Timer } from '../../runtime/clock.ts';
import { pause, restMs } from '../routing/backoff.ts';
import { abortWith } from '../transport/on-abort.ts';
import type { WriteOutcome } from '../transport/responses.ts';
import { type HeldValue, isHeldBy, type RecipeContext } from './context.ts';
import type { Creation } from './create.ts';

/** What the holder of a lock gets. */
export interface HeldLock {
  /**
   * Greater than that of every holder before, compared as text byte by byte. Send it with each write, and
   * have the place that you write to refuse a lower one than it has seen: that stops a holder that slept.
   */
  readonly token: string;
  /** Aborted before anybody else can have the lock, and when the client closes. Stop then. */
  readonly signal: AbortSignal;
}

/**
 * A key that one process holds, and renews for as long as it works.
 *
 * The key has a time to live, so that it ends with its holder. Only the holder's own monotonic clock says
 * how long it may rely on the key: from the moment before a write was sent, and less than the time to
 * live, since the nodes that judge expiry may disagree by half a second. A process that slept past that
 * moment has lost the key, whatever answers it finds on waking up.
 *
 * No clock can stop a process that sleeps between its last look at the signal and its next write. For
 * that there is the token: a store that refuses tokens older than the newest it has seen is safe (Kleppmann,
 * "How to do distributed locking", 2016).
 */
export class Lease implements HeldLock {
  readonly token: string;
  readonly #context: RecipeContext;
  readonly #key: string;
  readonly #value: HeldValue;
  readonly #ttlMs: number;
  readonly #loss = new AbortController();
  #version: string;
  #untilMs: number;
  #alarm: Timer | undefined;
  #nextRenewal: Timer | undefined;
  #renewal: Promise<void> | undefined;
  #isEnded = false;
  readonly #stopListening: () => void;

  constructor(
    context: RecipeContext,
    key: string,
    ttlMs: number,
    { holder, version, sinceMs }: Extract<Creation, { readonly isCreated: true }>,
  ) {
    this.#context = context;
    this.#key = key;
    this.#value = { holder };
    this.#ttlMs = ttlMs;
    this.#version = version;
    this.token = version;
    this.#untilMs = sinceMs + this.#reliableMs;
    this.#stopListening = abortWith(this.#loss, [context.openWork.signal]);
    this.#arm();
  }

  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /**
   * Works, and gives the key back.
   *
   * @throws QuorateError LOCK_LOST if the work took longer than the lease lasted; and what the work throws.
   */
  async hold<T>(work: (lock: HeldLock) => Promise<T> | T): Promise<T> {
    try {
      const result = await work(this);
      if (!this.#isOver) return result;
      this.#lose();
      throw lockLost(this.#key);
    } finally {
      await this.release();
    }
  }

  /** Gives the key back, so that others need not wait until it expires. */
  async release(): Promise<void> {
    const { keys } = this.#context;
    try {
      await this.#finish((ifVersion) => keys.delete(this.#key, { ifVersion }));
    } catch {
      // It expires by itself.
    }
  }

  /**
   * Ends the lease with a value that stays.
   *
   * @throws QuorateError LOCK_LOST if the key is held by another by now.
   */
  async leave(value: object, ttlMs: number): Promise<void> {
    const { keys } = this.#context;
    const left = { ...value, ...this.#value };
    const isOurs = await this.#finish((ifVersion) =>
      keys.put(this.#key, left, { ifVersion, ttlMs }),
    );
    if (!isOurs) throw lockLost(this.#key);
  }

  /** How long the holder may rely on one write. */
  get #reliableMs(): number {
    return this.#ttlMs * 0.9 - clocksApartMs;
  }

  get #isOver(): boolean {
    return this.#context.clock.monotonicMs() >= this.#untilMs;
  }

  /** Sets the alarm for the end, and the next renewal long before it. */
  #arm(): void {
    if (this.#isOver) return this.#lose();
    const { clock } = this.#context;
    const leftMs = this.#untilMs - clock.monotonicMs();
    this.#alarm?.cancel();
    this.#alarm = clock.schedule(leftMs, () => this.#lose());
    const inMs = Math.max(0, leftMs - this.#reliableMs * (2 / 3));
    this.#nextRenewal = clock.schedule(inMs, () => {
      this.#renewal = this.#renew();
    });
  }

  async #renew(): Promise<void> {
    const { clock, keys } = this.#context;
    for (let tries = 0; !this.#isEnded; tries++) {
      // After a long sleep this may run before the alarm.
      if (this.#isOver) return this.#lose();
      const sentAtMs = clock.monotonicMs();
      const timeoutMs = Math.min(this.#reliableMs / 4, renewalMsMax);
      const options = { ifVersion: this.#version, ttlMs: this.#ttlMs, timeoutMs };
      try {
        const outcome = await keys.put(this.#key, this.#value, options);
        if (outcome.applied) {
          this.#version = outcome.version;
          if (this.#isEnded) return;
          // What comes back too late must not revive the lease.
          if (this.#isOver) return this.#lose();
          this.#untilMs = sentAtMs + this.#reliableMs;
          return this.#arm();
        }
        if (!isHeldBy(this.#value.holder, outcome.current)) return this.#lose();
        // An earlier renewal, whose answer was lost.
        this.#version = outcome.current.version;
      } catch {
        // Whatever it was, the next try may succeed, and the alarm ends them all.
        await pause(this.#context, restMs(this.#context, tries));
      }
    }
  }

  #lose(): void {
    this.#stop();
    this.#untilMs = 0;
    this.#loss.abort(lockLost(this.#key));
  }

  #stop(): void {
    this.#stopListening();
    this.#isEnded = true;
    this.#alarm?.cancel();
    this.#nextRenewal?.cancel();
  }

  /** Makes the last write. @returns `false` if the key is not ours any more. @throws QuorateError */
  async #finish(write: (version: string) => Promise<WriteOutcome<unknown>>): Promise<boolean> {
    this.#stop();
    // It may give the key another version.
    await this.#renewal;
    for (let tries = 0; ; tries++) {
      try {
        const outcome = await write(this.#version);
        if (outcome.applied) return true;
        if (!isHeldBy(this.#value.holder, outcome.current)) return false;
        this.#version = outcome.current.version;
      } catch (thrown: unknown) {
        const error = QuorateError.from(thrown);
        if (!error.retryable || tries === triesMax) throw error;
        await pause(this.#context, restMs(this.#context, tries));
      }
    }
  }
}

/** The shortest time to live: less would leave too little time for a renewal. */
export const leaseMsMin = 2_000;
/** How far apart the clocks may be that judge what has expired. */
const clocksApartMs = 500;
const renewalMsMax = 2_000;
const triesMax = 5;

function lockLost(key: string): QuorateError {
  const details = { key, mayHaveApplied: true };
  return new QuorateError('LOCK_LOST', details);
}
