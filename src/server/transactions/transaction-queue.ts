/**
 * Limits the keys of the transactions that a coordinator runs at once. Others wait in arrival order.
 *
 * A transaction takes several rounds of requests for each key. If every admitted one ran at once, they would
 * share the CPU until all timed out, with unknown outcomes. One that times out here was not applied.
 */
import { capacityOf } from '../../base/capacity-limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { awaitWithin } from '../../runtime/clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';

type QueueContext = Pick<NodeContext, 'capacity' | 'clock'>;

/** Above the time of a read on a busy node, and well below the time for which a read waits for an intent. */
const readMsMax = 400;

export class TransactionQueue {
  readonly #context: QueueContext;
  /** The callbacks that start the waiting transactions, oldest first. */
  readonly #waiting = new Set<() => void>();
  #runningKeys = 0;

  constructor(context: QueueContext) {
    this.#context = context;
  }

  /** @throws QuorateError OVERLOADED if the task cannot start within `waitMs`. */
  async run<Result>(keys: number, waitMs: number, task: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.size === 0 && this.#hasRoom) this.#runningKeys += keys;
    else await this.#wait(keys, waitMs);
    try {
      return await task();
    } finally {
      this.#release(keys);
    }
  }

  /** Awaits the reads of a running task. If they are slow, a key may be blocked, so others start meanwhile. */
  async awaitReads<Result>(keys: number, reads: Promise<Result>): Promise<Result> {
    if (await awaitWithin(this.#context.clock, reads, readMsMax)) return reads;
    this.#release(keys);
    return reads.finally(() => {
      this.#runningKeys += keys;
    });
  }

  #release(keys: number): void {
    this.#runningKeys -= keys;
    for (const start of this.#waiting) {
      if (!this.#hasRoom) break;
      start();
    }
  }

  get #hasRoom(): boolean {
    return this.#runningKeys < capacityOf(this.#context).transactionKeysRunningMax;
  }

  #wait(keys: number, waitMs: number): Promise<void> {
    reached('limit: transaction waits for its turn');
    return new Promise((resolve, reject) => {
      const timer = this.#context.clock.schedule(waitMs, () => {
        this.#waiting.delete(start);
        reject(QuorateError.overloaded({ waiting: this.#waiting.size }));
      });
      const start = (): void => {
        timer.cancel();
        this.#waiting.delete(start);
        this.#runningKeys += keys;
        resolve();
      };
      this.#waiting.add(start);
    });
  }
}
