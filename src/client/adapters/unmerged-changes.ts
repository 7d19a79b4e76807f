import type { CallOrder } from './call-order.ts';
import { enclosingSequence } from './nested-calls.ts';

/** The time during which a counter continuously has unsettled changes. */
interface BusyPeriod {
  unsettled: number;
  decrements: number;
  /** The increments that no decrement has taken back. */
  hits: number;
  /** Resolves when the increments so far have settled. */
  increments?: Promise<unknown>;
}

const orderedDecrementsMax = 8;

/**
 * Queues the increments and decrements of a wrapped client, which cannot be merged into a sum.
 *
 * In strict order they alternate, so the backlog of a busy counter would grow without limit. After a few
 * decrements in one busy period, those that take back a hit of that period no longer delay later increments.
 * A count can then include a hit that is being taken back. After a reset, the end of a window or a failed
 * increment, such a decrement can cancel a later hit.
 */
export class UnmergedChanges {
  readonly #order: CallOrder;
  readonly #periods = new Map<string, BusyPeriod>();

  constructor(order: CallOrder) {
    this.#order = order;
  }

  increment<Result>(key: string, send: () => Promise<Result>): Promise<Result> {
    return this.#inPeriod(key, (period) => {
      period.hits++;
      const result = this.#order.write([key], send, 'increment');
      period.increments = Promise.allSettled([period.increments, result]).then(() => undefined);
      return result;
    });
  }

  decrement<Result>(key: string, send: () => Promise<Result>): Promise<Result> {
    return this.#inPeriod(key, (period) => {
      // A wrapper may await this decrement within one of the increments.
      const isNested = Number.isFinite(enclosingSequence());
      const mayMeetZero = period.hits === 0;
      if (!mayMeetZero) period.hits--;
      if (isNested || mayMeetZero || ++period.decrements <= orderedDecrementsMax)
        return this.#order.write([key], send, 'decrement');
      // In the increments' group it delays none of them. It still waits for the earlier ones, because it
      // would otherwise stop at zero and be lost.
      const { increments = Promise.resolve() } = period;
      const sendInTurn = () => this.#order.waitFor(increments).then(send);
      return this.#order.write([key], sendInTurn, 'increment');
    });
  }

  #inPeriod<Result>(key: string, run: (period: BusyPeriod) => Promise<Result>): Promise<Result> {
    const period = this.#periods.get(key) ?? { unsettled: 0, decrements: 0, hits: 0 };
    this.#periods.set(key, period);
    period.unsettled++;
    return run(period).finally(() => {
      if (--period.unsettled === 0) this.#periods.delete(key);
    });
  }
}
