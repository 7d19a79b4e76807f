import type { Clock } from '../../runtime/clock.ts';

/** The work allowed per event loop iteration, in small messages: about 10 ms. */
const workMax = 128;
/** A message costs as much as encoding this many bytes of events. */
const bytesPerWork = 4 * 1024;
/** Smaller messages do not wait for memory, so stalled clients cannot delay them. */
const smallBytesMax = 16 * 1024;

/**
 * Spreads the work for many watchers over event loop iterations, so that heartbeats and requests are
 * served in between. It also bounds the memory of messages that are being sent, of which every
 * watcher needs its own copy.
 */
export class SendPacer {
  readonly #clock: Clock;
  readonly #sendingBytesMax: number;
  readonly #small = new Queue<Waiter>();
  readonly #large = new Queue<Waiter>();
  #sendingBytes = 0;
  #work = 0;

  constructor(clock: Clock, sendingBytesMax: number) {
    this.#clock = clock;
    this.#sendingBytesMax = sendingBytesMax;
  }

  /** Resolves when the caller may process this many bytes of events. */
  pace(bytes = 0): Promise<void> {
    return this.#enqueue(this.#small, { bytes, heldBytes: 0 });
  }

  /** Resolves when a message may be sent, with a function to call once it has been. */
  async send(bytes: number): Promise<() => void> {
    const heldBytes = bytes > smallBytesMax ? bytes : 0;
    await this.#enqueue(heldBytes > 0 ? this.#large : this.#small, { bytes, heldBytes });
    return () => {
      this.#sendingBytes -= heldBytes;
      if (heldBytes > 0) this.#admit();
    };
  }

  #enqueue(queue: Queue<Waiter>, cost: Omit<Waiter, 'resolve'>): Promise<void> {
    return new Promise((resolve) => {
      queue.push({ ...cost, resolve });
      this.#admit();
    });
  }

  /** Takes from both queues in turn, so that neither starves. */
  #admit(): void {
    while (this.#work < workMax) {
      const isBlocked = this.#sendingBytes >= this.#sendingBytesMax;
      const [small, large] = [this.#small.shift(), isBlocked ? undefined : this.#large.shift()];
      if (small === undefined && large === undefined) return;
      if (small !== undefined) this.#start(small);
      if (large !== undefined) this.#start(large);
    }
  }

  #start({ bytes, heldBytes, resolve }: Waiter): void {
    if (this.#work === 0) {
      this.#clock.schedule(0, () => {
        this.#work = 0;
        this.#admit();
      });
    }
    this.#work += 1 + bytes / bytesPerWork;
    this.#sendingBytes += heldBytes;
    resolve();
  }
}

interface Waiter {
  readonly bytes: number;
  /** The part that counts against the memory limit until it has been sent. */
  readonly heldBytes: number;
  readonly resolve: () => void;
}

/** A FIFO queue. `Array.shift` takes linear time for thousands of items. */
class Queue<Item> {
  #back: Item[] = [];
  #front: Item[] = [];

  push(item: Item): void {
    this.#back.push(item);
  }

  shift(): Item | undefined {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), this.#front];
    return this.#front.pop();
  }
}
