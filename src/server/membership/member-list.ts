import type { RingView } from '../../model/ring.ts';

/**
 * Computes membership changes from successive lists of registrations. Performs no I/O.
 *
 * Recovery is detected by a new czxid or incarnation, because a node that re-registers between two
 * reads keeps its name. A list that is empty, or has lost most members at once, more likely indicates
 * a ZooKeeper fault than node failures. Such a list is ignored and raises an alarm.
 */

/** The registration of a live node. */
export interface Registration {
  readonly node: string;
  /** The ID of the creating transaction. IDs repeat after ZooKeeper has lost its data. */
  readonly czxid: bigint;
  readonly incarnation: bigint;
}

/** The difference from the previous list. */
export interface MemberListChange {
  /** Nodes whose registration is new. */
  readonly recovered: readonly Registration[];
  /** Nodes whose registration is gone. */
  readonly gone: readonly string[];
  /** Why the list was ignored; `undefined` if it was not. */
  readonly alarm: 'empty' | 'shrunk' | undefined;
}

/** A list with less than this share of the known members is ignored. */
const retainedShareMin = 1 / 2;
/** The shrink check applies only from this many members. */
const shrinkCheckMembersMin = 3;

export class MemberList {
  readonly #ring: RingView;
  #members = new Map<string, Registration>();

  /** @param ring registrations of nodes outside this ring are ignored. */
  constructor(ring: RingView) {
    this.#ring = ring;
  }

  /** The current registrations, by node. */
  get members(): ReadonlyMap<string, Registration> {
    return this.#members;
  }

  /** Applies a complete list of registrations. */
  update(registrations: readonly Registration[]): MemberListChange {
    const { nodes } = this.#ring.current;
    const known = registrations.filter(({ node }) => nodes.includes(node));
    const alarm = this.#checkPlausible(known);
    if (alarm !== undefined) return { recovered: [], gone: [], alarm };
    const before = this.#members;
    this.#members = new Map(known.map((registration) => [registration.node, registration]));
    return {
      recovered: known.filter((registration) => isNew(registration, before.get(registration.node))),
      gone: [...before.keys()].filter((node) => !this.#members.has(node)),
      alarm: undefined,
    };
  }

  #checkPlausible(known: readonly Registration[]): MemberListChange['alarm'] {
    // Nodes that have left the ring never register again, so their absence is plausible.
    const before = this.#ring.current.nodes.filter((node) => this.#members.has(node)).length;
    if (before === 0) return undefined;
    if (known.length === 0) return 'empty';
    const retained = known.filter(({ node }) => this.#members.has(node)).length;
    return before >= shrinkCheckMembersMin && retained < before * retainedShareMin
      ? 'shrunk'
      : undefined;
  }
}

function isNew({ czxid, incarnation }: Registration, before: Registration | undefined): boolean {
  return czxid !== before?.czxid || incarnation !== before.incarnation;
}
