import { QuorateError } from '../../../base/quorate-error.ts';
import type { StateFile } from './state-file.ts';

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: QuorateError) => void;
}

/**
 * A state in a file, with changes that settle when they are durable. One write runs at a time; the
 * next carries everything that has changed since, so no change waits for more than two flushes.
 *
 * A failed write is final, whatever the reason: nobody knows what the file holds, so that change
 * and all later ones reject, and the listener ends the process.
 */
export class DurableState<State> {
  readonly #file: StateFile<State>;
  readonly #onFailure: (error: QuorateError) => void;
  #latest: State;
  #durable: State;
  #waiting: Waiting[] = [];
  #writer: Promise<void> | undefined;
  #failure: QuorateError | undefined;

  /** @param onFailure called once, when a write has failed. */
  constructor(file: StateFile<State>, onFailure: (error: QuorateError) => void) {
    this.#file = file;
    this.#onFailure = onFailure;
    this.#latest = file.read();
    this.#durable = this.#latest;
  }

  /** The state with all changes, durable or not. */
  get latest(): State {
    return this.#latest;
  }

  /** The oldest state that a restart may find. */
  get durable(): State {
    return this.#durable;
  }

  /**
   * Changes the state; settles when the change is durable.
   *
   * @param change returns the new state, or the same one if nothing changes: then this settles when
   * that is durable, without another write.
   * @throws QuorateError INTERNAL when the file could not be written, now or before.
   */
  update(change: (state: State) => State): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    this.#latest = change(this.#latest);
    if (this.#latest === this.#durable && this.#writer === undefined) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#writer ??= this.#writeAll();
    });
  }

  /** Settles when nothing is under way; the file is its owner's to close. */
  async stop(): Promise<void> {
    while (this.#writer !== undefined) await this.#writer;
  }

  async #writeAll(): Promise<void> {
    // Changes made in the same turn share one write.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting;
      const state = this.#latest;
      this.#waiting = [];
      try {
        if (state !== this.#durable) await this.#file.write(state);
      } catch (error: unknown) {
        this.#fail(error, waiting);
        break;
      }
      this.#durable = state;
      for (const { resolve } of waiting) resolve();
    }
    this.#writer = undefined;
  }

  #fail(error: unknown, waiting: readonly Waiting[]): void {
    const reason = error instanceof Error ? error.message : String(error);
    const message = `The state file of this node could not be written: ${reason}`;
    const failure = new QuorateError('INTERNAL', { reason }, message, { cause: error });
    this.#failure = failure;
    for (const { reject } of [...waiting, ...this.#waiting]) reject(failure);
    this.#waiting = [];
    this.#onFailure(failure);
  }
}
