import { ChurnMap } from '../../base/churn-map.ts';
import { withOutcome } from '../../base/execution.ts';
import { withLastFailure } from '../../base/last-failure.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import type { Clock } from '../../runtime/clock.ts';
import { abortWith, onAbort } from '../../runtime/on-abort.ts';
import type { Random } from '../../runtime/random.ts';
import { AdaptiveLimit, writesInFlightMax } from '../routing/adaptive-limit.ts';
import { BulkWriteError, type KeyFailure } from './bulk-write-error.ts';
import type { Key } from './key-view.ts';

/** One validated write of a bulk job. */
export interface KeyWrite {
  /** Equal for all spellings of one key. */
  readonly id: string;
  /** The approximate size of the value. */
  readonly bytes: number;
  readonly send: (timeoutMs: number) => Promise<unknown>;
}

/** The settings of a bulk job, and how it turns an item into a write. */
export interface BulkWriteInit<Item> {
  /** Timeout of each write, including its retries. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Aborted when the client closes. It stops the job, but not the writes in flight. */
  readonly closing: AbortSignal;
  /** If it throws, the job stops. */
  readonly keyOf: (item: Item) => Key;
  /** If it throws, only this key fails. */
  readonly writeOf: (key: Key, item: Item) => KeyWrite;
}

/** Above `writesInFlightMax`, so that the loss of one machine does not stop the job. */
const failuresMax = 1_000;
/** This many failures in a row mean an outage, if they span a whole timeout. */
const outageFailuresMin = 8;
const bytesInFlightMin = 64 * 1024;
const bytesInFlightMax = 8 * 1024 * 1024;
/** A small write counts as this size, so the smallest limit holds 32. */
const writeBytesMin = 2 * 1024;

/**
 * Runs one `putMany` or `deleteMany`. It reads the next item only when there is room for its write,
 * keeps the writes of one key in order, and retries only writes that were not applied.
 */
export class BulkWrite<Item> {
  readonly #machine: { readonly clock: Clock; readonly random: Random };
  readonly #init: BulkWriteInit<Item>;
  readonly #inFlight = new ChurnMap<string, KeyWrite>();
  readonly #failures: KeyFailure[] = [];
  readonly #limit: AdaptiveLimit;
  #bytesInFlight = 0;
  #written = 0;
  #isStopped = false;
  /** The retryable or slow failures since the latest success. */
  #outage: { readonly sinceMs: number; failures: number; isLong: boolean } | undefined;
  /** Resumes the reading of the input after a write has ended. */
  #wake: () => void = () => undefined;
  #onIdle: () => void = () => undefined;

  constructor(
    machine: { readonly clock: Clock; readonly random: Random },
    init: BulkWriteInit<Item>,
  ) {
    this.#machine = machine;
    this.#init = init;
    this.#limit = new AdaptiveLimit(bytesInFlightMin, bytesInFlightMax, init.timeoutMs / 2);
  }

  /**
   * Settles only after every write has ended. @returns the number of writes.
   *
   * @throws BulkWriteError, or the input's own error with `written` if no write failed.
   */
  async run(items: Iterable<Item> | AsyncIterable<Item>): Promise<number> {
    const ending = new AbortController();
    const { signal } = ending;
    const stopListening = abortWith(ending, [this.#init.signal, this.#init.closing]);
    if (signal.aborted) {
      stopListening();
      throw cancelled(signal);
    }
    let stop: { readonly cause: unknown } | undefined;
    try {
      // An abort must not wait for an input that is blocked.
      await new Promise<void>((resolve, reject) => {
        onAbort(signal, () => reject(cancelled(signal)));
        this.#feed(items).then(resolve, reject);
      });
    } catch (cause: unknown) {
      this.#isStopped = true;
      stop = { cause };
    }
    stopListening();
    if (this.#inFlight.size > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    const outcome = {
      written: this.#written,
      failures: this.#failures,
      isStopped: this.#isStopped,
    };
    if (outcome.failures.length > 0 || (stop && signal.aborted)) {
      throw new BulkWriteError(outcome, stop?.cause);
    }
    if (stop === undefined) return outcome.written;
    throw withProgress(stop.cause, outcome.written);
  }

  async #feed(items: Iterable<Item> | AsyncIterable<Item>): Promise<void> {
    for await (const item of items) {
      if (this.#isStopped) return;
      const key = this.#init.keyOf(item);
      const write = this.#prepare(key, item);
      while (write !== undefined && !this.#hasRoomFor(write)) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
      if (write !== undefined && this.#isStopped) {
        this.#failures.push({
          key,
          error: new QuorateError('CANCELLED', { mayHaveApplied: false }),
        });
      } else if (write !== undefined) void this.#write(key, write);
      this.#isStopped ||= this.#outage?.isLong || this.#failures.length >= failuresMax;
      if (this.#isStopped) return;
    }
  }

  #prepare(key: Key, item: Item): KeyWrite | undefined {
    try {
      return this.#init.writeOf(key, item);
    } catch (thrown: unknown) {
      this.#failures.push({ key, error: QuorateError.from(thrown) });
      return undefined;
    }
  }

  #hasRoomFor({ id }: KeyWrite): boolean {
    if (!this.#limit.hasRoom(this.#bytesInFlight)) return false;
    return this.#inFlight.size < writesInFlightMax && !this.#inFlight.has(id);
  }

  async #write(key: Key, write: KeyWrite): Promise<void> {
    this.#inFlight.set(write.id, write);
    const { clock } = this.#machine;
    const startMs = clock.monotonicMs();
    const bytes = Math.max(write.bytes, writeBytesMin);
    this.#bytesInFlight += bytes;
    const error = await this.#sendWithRetries(write);
    if (error === undefined) {
      this.#written++;
      this.#outage = undefined;
      this.#limit.noteLatency(clock.monotonicMs() - startMs, bytes);
    } else this.#noteFailure({ key, error }, startMs);
    this.#inFlight.delete(write.id);
    this.#bytesInFlight -= bytes;
    this.#wake();
    if (this.#inFlight.size === 0) this.#onIdle();
  }

  #noteFailure(failure: KeyFailure, startMs: number): void {
    const nowMs = this.#machine.clock.monotonicMs();
    this.#failures.push(failure);
    // A node rejects a bad key at once, whereas a call with rejected credentials waits for a connection.
    if (!failure.error.retryable && nowMs - startMs < this.#init.timeoutMs / 2) return;
    this.#outage ??= { sinceMs: nowMs, failures: 0, isLong: false };
    const outage = this.#outage;
    outage.failures++;
    outage.isLong =
      outage.failures >= outageFailuresMin && nowMs - outage.sinceMs >= this.#init.timeoutMs;
  }

  async #sendWithRetries({ send }: KeyWrite): Promise<QuorateError | undefined> {
    const { timeoutMs, signal } = this.#init;
    const { clock } = this.#machine;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    for (let tries = 0, leftMs = timeoutMs; ; tries++) {
      try {
        await send(leftMs);
        return undefined;
      } catch (thrown: unknown) {
        const error = QuorateError.from(thrown);
        if (!error.retryable || error.mayHaveApplied) return error;
        await pause(this.#machine, jitteredBackoffMs(this.#machine, tries), signal);
        leftMs = deadlineMs - clock.monotonicMs();
        // A retry with little time left would risk an unknown outcome.
        if (leftMs < timeoutMs / 4) return error;
        if (signal?.aborted) return withLastFailure(cancelled(signal), error);
      }
    }
  }
}

/** Annotates the input's error in place, because callers recognize it by its identity or class. */
function withProgress(error: unknown, written: number): unknown {
  if (typeof error !== 'object' || error === null) return error;
  if (error instanceof QuorateError && written > 0) {
    Reflect.set(error, 'details', withOutcome(error, true).details);
  }
  // An enumerable `written` is the error's own field, and not the count of an earlier job.
  if (!Object.keys(error).includes('written')) {
    Reflect.defineProperty(error, 'written', { value: written, writable: true });
  }
  return error;
}
