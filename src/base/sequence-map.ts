/**
 * A map for increasing sequence numbers with few live entries, backed by an array that starts at
 * the smallest live key. A hash table would rehash constantly, and discarded tables that reach V8's
 * old generation would keep the values of thousands of requests alive.
 */
export class SequenceMap<Value> {
  #values: (Value | undefined)[] = [];
  /** The key of the first array element. */
  #base = 0;
  /** How many elements at the start are empty. */
  #head = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(number: number): Value | undefined {
    return this.#values[number - this.#base];
  }

  /** @param number must exceed all earlier keys, unless the map is empty. */
  set(number: number, value: Value): void {
    if (this.#size === 0) this.#restart(number);
    while (this.#values.length < number - this.#base) this.#values.push(undefined);
    this.#values.push(value);
    this.#size++;
  }

  delete(number: number): void {
    const index = number - this.#base;
    if (this.#values[index] === undefined) return;
    this.#values[index] = undefined;
    this.#size--;
    const { length } = this.#values;
    while (this.#head < length && this.#values[this.#head] === undefined) this.#head++;
    if (this.#head < trimmedMin || this.#head * 2 < length) return;
    this.#values.splice(0, this.#head);
    this.#base += this.#head;
    this.#head = 0;
  }

  /** All entries, in the order of their numbers. */
  entries(): readonly (readonly [number: number, value: Value])[] {
    return this.#values.flatMap((value, index) =>
      value === undefined ? [] : [[this.#base + index, value] as const],
    );
  }

  /** Resets the array to start at `base`, unless it is short and can be appended to. */
  #restart(base: number): void {
    const { length } = this.#values;
    if (base >= this.#base + length && length < trimmedMin) return;
    this.#values = [];
    this.#base = base;
    this.#head = 0;
  }
}

/** Compaction is not worthwhile for fewer empty slots. */
const trimmedMin = 1_024;
