/**
 * Where something small outlives the process. One write at a time: {@link DurableState} makes sure.
 */
export interface StateFile<State> {
  /** The newest state that was completely written. */
  read(): State;
  /** Replaces the state; settles when it is durable. After a rejection the state is unknown. */
  write(state: State): Promise<void>;
  close(): Promise<void>;
}

/** A state in memory, for nodes without a data directory and for tests. */
export class MemoryStateFile<State> implements StateFile<State> {
  #state: State;

  constructor(state: State) {
    this.#state = state;
  }

  read(): State {
    return this.#state;
  }

  async write(state: State): Promise<void> {
    this.#state = state;
  }

  async close(): Promise<void> {}
}
