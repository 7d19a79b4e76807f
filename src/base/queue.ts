/** A FIFO queue. `Array.shift` takes linear time for thousands of items. */
export class Queue<Item> {
  /** The slots before `#head` are empty. */
  #items: (Item | undefined)[] = [];
  #head = 0;

  get size(): number {
    return this.#items.length - this.#head;
  }

  get isEmpty(): boolean {
    return this.size === 0;
  }

  get oldest(): Item | undefined {
    return this.#items[this.#head];
  }

  get newest(): Item | undefined {
    return this.#items.at(-1);
  }

  push(item: Item): void {
    this.#items.push(item);
  }

  /** Removes and returns the oldest item. */
  shift(): Item | undefined {
    if (this.isEmpty) return undefined;
    const item = this.#items[this.#head];
    this.#items[this.#head++] = undefined;
    // Compacting once half of the slots are empty keeps the amortized cost constant.
    if (this.#head >= this.size) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Removes and returns the newest item. */
  pop(): Item | undefined {
    return this.isEmpty ? undefined : this.#items.pop();
  }

  /** Removes and returns all items, oldest first. */
  takeAll(): Item[] {
    const items = this.#items.slice(this.#head) as Item[];
    this.#items = [];
    this.#head = 0;
    return items;
  }
}
