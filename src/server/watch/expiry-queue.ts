interface Entry {
  readonly mapKey: string;
  readonly expireTimeMs: number;
  index: number;
}

/** Keys ordered by expiry time: a binary min-heap from which any key can be removed. */
export class ExpiryQueue {
  readonly #heap: Entry[] = [];
  readonly #entries = new Map<string, Entry>();

  get size(): number {
    return this.#heap.length;
  }

  /** The key that expires first. */
  get first(): Omit<Entry, 'index'> | undefined {
    return this.#heap[0];
  }

  /** Adds a key that is not in the queue. */
  add(mapKey: string, expireTimeMs: number): void {
    const entry = { mapKey, expireTimeMs, index: this.#heap.length };
    this.#entries.set(mapKey, entry);
    this.#heap.push(entry);
    this.#siftUp(entry);
  }

  delete(mapKey: string): void {
    const [entry, last] = [this.#entries.get(mapKey), this.#heap.at(-1)];
    if (entry === undefined || last === undefined) return;
    this.#entries.delete(mapKey);
    this.#swap(entry, last);
    this.#heap.pop();
    if (entry === last) return;
    this.#siftUp(last);
    this.#siftDown(last);
  }

  #siftUp(entry: Entry): void {
    while (entry.index > 0) {
      const parent = this.#heap[(entry.index - 1) >> 1];
      if (parent === undefined || parent.expireTimeMs <= entry.expireTimeMs) return;
      this.#swap(entry, parent);
    }
  }

  #siftDown(entry: Entry): void {
    for (;;) {
      const [left, right] = [this.#heap[2 * entry.index + 1], this.#heap[2 * entry.index + 2]];
      const child = left && right && right.expireTimeMs < left.expireTimeMs ? right : left;
      if (child === undefined || entry.expireTimeMs <= child.expireTimeMs) return;
      this.#swap(entry, child);
    }
  }

  #swap(left: Entry, right: Entry): void {
    [left.index, right.index] = [right.index, left.index];
    this.#heap[left.index] = left;
    this.#heap[right.index] = right;
  }
}
