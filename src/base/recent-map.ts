/**
 * A bounded map that evicts the least recently written entries. Two generations approximate an LRU
 * list: writes go to the young generation, and when that is full it replaces the old one, which is
 * evicted.
 */
export class RecentMap<Value> {
  readonly #generationMax: number;
  readonly #onForget: ((value: Value) => void) | undefined;
  #young = new Map<string, Value>();
  #old = new Map<string, Value>();

  /**
   * @param generationMax how many values one generation holds.
   * @param onForget called with each evicted value.
   */
  constructor(generationMax: number, onForget?: (value: Value) => void) {
    this.#generationMax = generationMax;
    this.#onForget = onForget;
  }

  get(key: string): Value | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  set(key: string, value: Value): void {
    this.#old.delete(key);
    if (!this.#young.has(key) && this.#young.size >= this.#generationMax) {
      if (this.#onForget !== undefined) for (const old of this.#old.values()) this.#onForget(old);
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(key, value);
  }

  delete(key: string): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }
}
