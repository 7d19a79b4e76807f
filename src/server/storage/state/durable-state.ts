import { QuorateError } from '../../../base/quorate-error.ts';
import type { StateFile } from './state-file.ts';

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
  /** The newest write. All updates share it until it begins, so a hung disk accumulates no waiters. */
  #lastWrite = Promise.resolve();
  #hasBegun = true;
  #isFailed = false;
  #isStopped = false;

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
   * Applies a change immediately and resolves when it is durable. A caller may ignore the result, because
   * `onFailure` reports errors.
   *
   * @param change returns the new state. Returning the same object causes no additional write, but
   * still waits until that state is durable.
   * @throws QuorateError INTERNAL if this or an earlier write failed.
   */
  update(change: (state: State) => State): Promise<void> {
    if (this.#isFailed) return this.#lastWrite;
    if (this.#isStopped) return new Promise(() => undefined);
    this.#latest = change(this.#latest);
    if (this.#hasBegun) {
      this.#hasBegun = false;
      this.#lastWrite = this.#lastWrite.then(() => this.#write());
      this.#lastWrite.catch(() => undefined);
    }
    return this.#lastWrite;
  }

  /** Waits for pending writes, so that the file can be closed. Later updates never settle. */
  async stop(): Promise<void> {
    for (let awaited: Promise<void> | undefined; awaited !== this.#lastWrite;) {
      awaited = this.#lastWrite;
      await awaited.catch(() => undefined);
    }
    this.#isStopped = true;
  }

  async #write(): Promise<void> {
    this.#hasBegun = true;
    const state = this.#latest;
    try {
      if (state !== this.#durable) await this.#file.write(state);
    } catch (error: unknown) {
      const reason = error instanceof Error ? error.message : String(error);
      const message = `The state file of this node could not be written: ${reason}`;
      const failure = new QuorateError('INTERNAL', { reason }, message, { cause: error });
      this.#isFailed = true;
      this.#onFailure(failure);
      throw failure;
    }
    this.#durable = state;
  }
}
