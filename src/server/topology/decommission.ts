import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { isDeparting } from '../ring/ring-change.ts';
import type { Bootstrap } from './bootstrap.ts';

/** Dependencies of {@link Decommission}. */
export interface DecommissionContext extends NodeContext {
  readonly bootstrap: Pick<Bootstrap, 'isEmpty'>;
  readonly coordinator: { readonly isDrained: boolean };
  readonly backlog: RepairBacklog;
  readonly ring: RingKeeper;
}

/**
 * The final phase of leaving the ring. Once its tokens have moved, the node stops accepting client
 * requests, so that its repair backlog cannot grow. It remains a member until RangeHandoff has
 * transferred its data and its hints and dirty tokens are drained. RingChanges then completes the
 * change, which removes the node.
 */
export class Decommission {
  readonly #context: DecommissionContext;
  readonly #onBegun: () => void;
  #hasBegun = false;
  #isLogged = false;

  /** @param onBegun called once, when this node must stop accepting requests. */
  constructor(context: DecommissionContext, onBegun: () => void) {
    this.#context = context;
    this.#onBegun = onBegun;
  }

  /** Checks whether this node is leaving, now and on every ring change. */
  start(): void {
    this.#context.ring.onChange(() => this.#beginIfDeparting());
    this.#beginIfDeparting();
  }

  /** Whether the node can be removed without losing data. */
  get isOver(): boolean {
    const { bootstrap, coordinator, logger, node } = this.#context;
    const isOver =
      this.#hasBegun && coordinator.isDrained && bootstrap.isEmpty && !this.#hasRepairBacklog();
    if (isOver && !this.#isLogged) {
      this.#isLogged = true;
      logger.info(`${node} has handed off all data and can be stopped`);
    }
    return isOver;
  }

  #beginIfDeparting(): void {
    const { node, ring } = this.#context;
    if (this.#hasBegun || !isDeparting(ring.current, node)) return;
    this.#hasBegun = true;
    this.#onBegun();
  }

  /**
   * Whether hints or dirty tokens remain for any peer that the operator has not declared lost. A token
   * with a lost replica cannot be repaired yet; the remaining nodes mark it again in lost-backlogs.ts.
   */
  #hasRepairBacklog(): boolean {
    const { backlog, node, ring } = this.#context;
    const { change, nodes } = ring.current;
    const isLost = (other: string) => change?.without.includes(other) === true;
    const isRepairable = (token: Token) => !ring.current.preferenceList(token).some(isLost);
    return nodes.some((other) => {
      if (other === node || isLost(other)) return false;
      return (
        backlog.hints.hintCount(other) > 0 || backlog.dirty.of(other).tokens().some(isRepairable)
      );
    });
  }
}
