import { QuorateError } from '../../base/quorate-error.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';

/** The heap that an open Acquire call uses. */
const callBytes = 16 * 1024;
const callsBytesMax = 4_096 * callBytes;
/** Each awaited lock needs a watch. This leaves half of the node's watched ranges to clients. */
const awaitedLocksMax = 500;

/** One Acquire call's share of the quota. */
interface WaiterSlot {
  /** Counts the call as waiting. @returns OVERLOADED if the node cannot await another lock. */
  readonly wait: () => QuorateError | undefined;
  readonly release: () => void;
}

/** Limits the open Acquire calls of a node, and the number of different locks that they wait for. */
export class WaiterQuota {
  readonly #node: string;
  readonly #callsMax: number;
  readonly #waitersByKey = new Map<string, Set<WaiterSlot>>();
  #calls = 0;

  /** @param memoryBytes see NodeContext. */
  constructor(node: string, memoryBytes: number | undefined) {
    this.#node = node;
    this.#callsMax = Math.floor(memoryBudget(callsBytesMax, memoryBytes) / callBytes);
  }

  /** Whether to forward or accept a waiter. Half of the quota is reserved for waiters served locally. */
  get allowsForwarding(): boolean {
    return this.#calls < this.#callsMax / 2 && this.#waitersByKey.size < awaitedLocksMax / 2;
  }

  /** @throws QuorateError OVERLOADED */
  admit(key: string): WaiterSlot {
    if (this.#calls >= this.#callsMax) throw this.#refusal(`${this.#callsMax} open Acquire calls`);
    this.#calls++;
    const slot: WaiterSlot = {
      wait: () => {
        const waiters = this.#waitersByKey.get(key);
        if (waiters === undefined && this.#waitersByKey.size >= awaitedLocksMax)
          return this.#refusal(`${awaitedLocksMax} different locks with waiters`);
        this.#waitersByKey.set(key, (waiters ?? new Set<WaiterSlot>()).add(slot));
        return undefined;
      },
      release: () => {
        this.#calls--;
        const waiters = this.#waitersByKey.get(key);
        if (waiters?.delete(slot) && waiters.size === 0) this.#waitersByKey.delete(key);
      },
    };
    return slot;
  }

  #refusal(limit: string): QuorateError {
    const message = `${this.#node} has reached its limit of ${limit}: retry, or use another node`;
    return QuorateError.overloaded({ calls: this.#calls }, message);
  }
}
