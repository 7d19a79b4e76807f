import type { RingKeeper } from '../../model/ring.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { isDeparting } from '../ring/ring-change.ts';
import type { Bootstrap } from './bootstrap.ts';

/**
 * The end of a node's time in the ring. Once its tokens have gone to others it takes no more requests, so that
 * it comes to owe nothing new. It stays until nobody needs it: Leftovers has compared what it had with those
 * that hold it now, and the healers have brought the others what they had missed. Then RingChanges ends the
 * change, and the ring has one node less.
 */
export interface DecommissionContext extends NodeContext {
  readonly arrivals: Pick<Bootstrap, 'isEmpty'>;
  /** Whoever serves the clients of this node. */
  readonly coordinator: { readonly isIdle: boolean };
  readonly ledger: RepairBacklog;
  readonly ring: RingKeeper;
}

export class Decommission {
  readonly #context: DecommissionContext;
  readonly #onBegun: () => void;
  #hasBegun = false;
  #isTold = false;

  /** @param onBegun called once, when this node is to take no more requests. */
  constructor(context: DecommissionContext, onBegun: () => void) {
    this.#context = context;
    this.#onBegun = onBegun;
  }

  /** Looks whether this node leaves, now and whenever the ring changes. */
  start(): void {
    this.#context.ring.onChange(() => this.#look());
    this.#look();
  }

  /** Whether nobody needs this node any more. */
  get isOver(): boolean {
    const { arrivals, coordinator, logger, node } = this.#context;
    const isOver =
      this.#hasBegun && coordinator.isIdle && arrivals.isEmpty && !this.#owesAnything();
    if (isOver && !this.#isTold) {
      this.#isTold = true;
      logger.info(`${node} holds nothing and owes nothing: stop it`);
    }
    return isOver;
  }

  #look(): void {
    const { node, ring } = this.#context;
    if (this.#hasBegun || !isDeparting(ring.current, node)) return;
    this.#hasBegun = true;
    this.#onBegun();
  }

  /** Whether another node still lacks what only this one knows of, unless the operator has given that one up. */
  #owesAnything(): boolean {
    const { ledger, node, ring } = this.#context;
    const { change, nodes } = ring.current;
    return nodes.some((other) => {
      if (other === node || change?.without.includes(other)) return false;
      return ledger.hintCount(other) > 0 || !ledger.dirtyTokens(other).isEmpty;
    });
  }
}
