import { QuorateError } from '../../../base/quorate-error.ts';
import type { StateFile } from './state-file.ts';

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: QuorateError) => void;
}

/**
 * Serializes and batches updates to a state file. Each write includes all changes made since the
 * previous one, so no update waits for more than two flushes.
 *
 * Any write failure is permanent, because the file's contents are then unknown. That update and all
 * later ones reject, and `onFailure` is expected to exit the process.
 */
export class DurableState<State> {
  readonly #file: StateFile<State>;
  readonly #onFailure: (error: QuorateError) => void;
  #latest: State;
  #durable: State;
  #waiting: Waiter[] = [];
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
   * Applies a change immediately and resolves when it is durable.
   *
   * @param change returns the new state. Returning the same object causes no additional write, but
   * still waits until that state is durable.
   * @throws QuorateError INTERNAL if this or an earlier write failed.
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

  /** Waits for pending writes. Does not close the file. */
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

  #fail(error: unknown, waiting: readonly Waiter[]): void {
    const reason = error instanceof Error ? error.message : String(error);
    const message = `The state file of this node could not be written: ${reason}`;
    const failure = new QuorateError('INTERNAL', { reason }, message, { cause: error });
    this.#failure = failure;
    for (const { reject } of [...waiting, ...this.#waiting]) reject(failure);
    this.#waiting = [];
    this.#onFailure(failure);
  }
}
