import { ChurnMap } from '../base/churn-map.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { awaitWithin, type Clock } from './clock.ts';

/** Below the 10 s that Docker allows between SIGTERM and SIGKILL. */
const graceMsDefault = 5_000;

/**
 * Tracks running recipes or lock calls. A closing client or node signals them to stop and stays open
 * until they have, so that they can finish cleanly and release their leases.
 */
export class OpenWork {
  readonly #closing = new AbortController();
  readonly #open = new ChurnMap<Promise<unknown>, Promise<unknown>>();

  /** Aborted when the client begins to close. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Delays closing until `work` settles. @returns the same promise. */
  add<T>(work: Promise<T>): Promise<T> {
    const remove = () => this.#open.delete(work);
    this.#open.set(work, work);
    work.then(remove, remove);
    return work;
  }

  /** Signals all work to stop. */
  abort(): void {
    this.#closing.abort(clientClosed());
  }

  /** Signals all work to stop. The wait is bounded, because the work may itself await `close`. */
  end(clock: Clock, graceMs = graceMsDefault): Promise<unknown> | undefined {
    this.abort();
    if (this.#open.size === 0) return undefined;
    return awaitWithin(clock, Promise.allSettled(this.#open.values()), graceMs);
  }
}

/** The error for calls on a closed client. */
export function clientClosed(): QuorateError {
  return new QuorateError('CANCELLED', { mayHaveApplied: false }, 'the client is closed');
}
