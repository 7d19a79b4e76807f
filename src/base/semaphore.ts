import { Queue } from './queue.ts';

/** Limits the number of concurrent tasks. Waiting tasks start in FIFO order. */
export class Semaphore {
  #free: number;
  readonly #waiting = new Queue<() => void>();

  /** @param permits how many tasks may run at the same time. */
  constructor(permits: number) {
    this.#free = permits;
  }

  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
