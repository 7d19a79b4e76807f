import { ChurnMap } from '../../base/churn-map.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import type { Clock } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import type { Random } from '../../runtime/random.ts';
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
  /** If it throws, the job stops. */
  readonly keyOf: (item: Item) => Key;
  /** If it throws, only this key fails. */
  readonly writeOf: (key: Key, item: Item) => KeyWrite;
}

/** Enough to saturate a cluster, and few enough to finish in time on a slow one. */
const inFlightMax = 512;
const inFlightBytesMax = 8 * 1024 * 1024;
/** Above `inFlightMax`, so that the loss of one machine does not stop the job. */
const failuresMax = 1_000;

/**
 * Runs one `putMany` or `deleteMany`. It reads the next item only when there is room for its write,
 * keeps the writes of one key in order, and retries only writes that were not applied.
 */
export class BulkWrite<Item> {
  readonly #machine: { readonly clock: Clock; readonly random: Random };
  readonly #init: BulkWriteInit<Item>;
  readonly #inFlight = new ChurnMap<string, KeyWrite>();
  readonly #failures: KeyFailure[] = [];
  #inFlightBytes = 0;
  #written = 0;
  #isStopped = false;
  /** Resumes the reading of the input after a write has ended. */
  #wake: () => void = () => undefined;
  #onIdle: () => void = () => undefined;

  constructor(
    machine: { readonly clock: Clock; readonly random: Random },
    init: BulkWriteInit<Item>,
  ) {
    this.#machine = machine;
    this.#init = init;
  }

  /**
   * Settles only after every write has ended. @returns the number of writes.
   *
   * @throws BulkWriteError, or the input's own error if no write failed.
   */
  async run(items: Iterable<Item> | AsyncIterable<Item>): Promise<number> {
    const { signal } = this.#init;
    if (signal?.aborted) throw cancelled(signal);
    let stopListening: (() => void) | undefined;
    let stop: { readonly cause: unknown } | undefined;
    try {
      // An abort must not wait for an input that is blocked.
      await new Promise<void>((resolve, reject) => {
        stopListening = signal && onAbort(signal, () => reject(cancelled(signal)));
        this.#feed(items).then(resolve, reject);
      });
    } catch (cause: unknown) {
      this.#isStopped = true;
      stop = { cause };
    }
    stopListening?.();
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
    if (outcome.failures.length > 0 || (stop && signal?.aborted)) {
      throw new BulkWriteError(outcome, stop?.cause);
    }
    if (stop !== undefined) throw stop.cause;
    return outcome.written;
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
      if (this.#isStopped) return;
      if (write !== undefined) void this.#write(key, write);
      // A write is cancelled when the client closes.
      const isClosed = this.#failures.at(-1)?.error.code === 'CANCELLED';
      this.#isStopped = isClosed || this.#failures.length >= failuresMax;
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
    const isFull = this.#inFlight.size >= inFlightMax || this.#inFlightBytes >= inFlightBytesMax;
    return !isFull && !this.#inFlight.has(id);
  }

  async #write(key: Key, write: KeyWrite): Promise<void> {
    this.#inFlight.set(write.id, write);
    this.#inFlightBytes += write.bytes;
    const error = await this.#sendWithRetries(write);
    if (error === undefined) this.#written++;
    else this.#failures.push({ key, error });
    this.#inFlight.delete(write.id);
    this.#inFlightBytes -= write.bytes;
    this.#wake();
    if (this.#inFlight.size === 0) this.#onIdle();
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
      }
    }
  }
}
