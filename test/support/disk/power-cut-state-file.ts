import type { Clock } from '../../../src/runtime/clock.ts';
import type { StateFile } from '../../../src/server/storage/state/state-file.ts';

/**
 * A simulated state file with write latency and injectable errors. A write interrupted by a power
 * cut may or may not persist, and never settles.
 */
export class PowerCutStateFile<State> implements StateFile<State> {
  readonly #clock: Clock;
  readonly #flushMs: () => number;
  #state: State;
  #flushing: { readonly state: State } | undefined;
  #faultIn = 0;
  /** Incremented by each power cut, to invalidate in-flight writes. */
  #powered = 0;
  /** How many writes have begun. */
  writes = 0;

  constructor(clock: Clock, flushMs: () => number, state: State) {
    this.#state = state;
    this.#clock = clock;
    this.#flushMs = flushMs;
  }

  read(): State {
    return this.#state;
  }

  async write(state: State): Promise<void> {
    const powered = this.#powered;
    this.writes += 1;
    this.#faultIn -= 1;
    const isFaulty = this.#faultIn === 0;
    this.#flushing = { state };
    await new Promise<void>((resolve) => this.#clock.schedule(this.#flushMs(), resolve));
    if (powered !== this.#powered) return new Promise(() => undefined);
    this.#flushing = undefined;
    if (isFaulty) throw new Error('EIO');
    this.#state = state;
  }

  async close(): Promise<void> {}

  /** Fails the n-th write from now with EIO; 1 is the next. */
  failWrite(nth: number): void {
    this.#faultIn = nth;
  }

  /** @param isFlushingKept whether a write that is under way has reached the disk. */
  cut(isFlushingKept: boolean): void {
    this.#powered += 1;
    if (isFlushingKept && this.#flushing !== undefined) this.#state = this.#flushing.state;
    this.#flushing = undefined;
  }
}
