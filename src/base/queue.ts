/** A FIFO queue. `Array.shift` takes linear time for thousands of items. */
export class Queue<Item> {
  #back: Item[] = [];
  #front: Item[] = [];

  get isEmpty(): boolean {
    return this.#front.length === 0 && this.#back.length === 0;
  }

  push(item: Item): void {
    this.#back.push(item);
  }

  shift(): Item | undefined {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), this.#front];
    return this.#front.pop();
  }
}
