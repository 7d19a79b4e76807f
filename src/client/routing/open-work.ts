import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';

/** Less than the 10 s after which containers are killed. */
const patienceMs = 5_000;

/**
 * The work that recipes of a client have under way. A client that closes tells it to stop, and stays open
 * until it has: so that it is not cut off in the middle, and gives back what it holds.
 */
export class OpenWork {
  readonly #closing = new AbortController();
  readonly #open = new Set<Promise<unknown>>();

  /** Aborted when the client begins to close. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Has the client stay open until some work has ended. @returns the same promise. */
  add<T>(work: Promise<T>): Promise<T> {
    const remove = () => this.#open.delete(work);
    this.#open.add(work);
    work.then(remove, remove);
    return work;
  }

  /** Tells all work to stop, and waits until it has, but not for ever: it may wait for the client. */
  end(clock: Clock): Promise<void> | undefined {
    this.#closing.abort(clientClosed());
    if (this.#open.size === 0) return undefined;
    return new Promise((resolve) => {
      const timer = clock.schedule(patienceMs, resolve);
      void Promise.allSettled(this.#open).then(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}

/** Why a client takes no more calls. */
export function clientClosed(): QuorateError {
  return new QuorateError('CANCELLED', { mayHaveApplied: false }, 'the client is closed');
}
