/** Persists one small value. Writes must not overlap; {@link DurableState} serializes them. */
export interface StateFile<State> {
  /** The newest state that was completely written. */
  read(): State;
  /** Durably replaces the state. After a rejection, the stored state is unknown. */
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
