import type { RingView } from '../../model/ring.ts';

/**
 * Decides what a fresh list of registrations means. Pure: callers read the list and pass it in.
 *
 * A node has recovered if its registration is new, which the czxid shows: the name is the same if a
 * node registers again between two readings. A list that is empty or has suddenly lost most of its
 * members says more about ZooKeeper than about the nodes, and services have gone down because they
 * believed one. So such a list changes nothing and raises an alarm.
 */

/** The registration of a live node. */
export interface Registration {
  readonly node: string;
  /** The transaction that created it, different for each registration. */
  readonly czxid: bigint;
  readonly incarnation: bigint;
}

/** What has changed with a list. */
export interface MemberListChange {
  /** Nodes whose registration is new. */
  readonly recovered: readonly Registration[];
  /** Nodes whose registration is gone. */
  readonly gone: readonly string[];
  /** Why the list was ignored; `undefined` if it was not. */
  readonly alarm: 'empty' | 'shrunk' | undefined;
}

/** A list with less than this share of the known members is ignored. */
const keptShareMin = 1 / 2;
/** With fewer members than this, any number of them may really leave at once. */
const believedShrinkFrom = 3;

export class MemberList {
  readonly #ring: RingView;
  #members = new Map<string, Registration>();

  /** @param ring whose nodes count; other registrations are ignored. */
  constructor(ring: RingView) {
    this.#ring = ring;
  }

  /** The current registrations, by node. */
  get members(): ReadonlyMap<string, Registration> {
    return this.#members;
  }

  /** Takes a complete list, as it was read. */
  update(registrations: readonly Registration[]): MemberListChange {
    const { nodes } = this.#ring.current;
    const known = registrations.filter(({ node }) => nodes.includes(node));
    const alarm = this.#doubt(known);
    if (alarm !== undefined) return { recovered: [], gone: [], alarm };
    const before = this.#members;
    this.#members = new Map(known.map((registration) => [registration.node, registration]));
    return {
      recovered: known.filter(({ node, czxid }) => before.get(node)?.czxid !== czxid),
      gone: [...before.keys()].filter((node) => !this.#members.has(node)),
      alarm: undefined,
    };
  }

  #doubt(known: readonly Registration[]): MemberListChange['alarm'] {
    const before = this.#members.size;
    if (before === 0) return undefined;
    if (known.length === 0) return 'empty';
    const kept = known.filter(({ node }) => this.#members.has(node)).length;
    return before >= believedShrinkFrom && kept < before * keptShareMin ? 'shrunk' : undefined;
  }
}
