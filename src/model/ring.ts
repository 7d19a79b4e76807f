import { assert } from '../base/assert.ts';
import type { NodeAddress } from './node-address.ts';
import { type Partitioner, type Token, tokenCount } from './partitioner.ts';
import { preferenceLists } from './placement.ts';
import { TokenSet } from './token-set.ts';
import { formatZones, noZones, type Zones } from './zones.ts';

/**
 * Who owns which tokens: an epoch and 256 owners. Only an operator changes it, never a failure.
 * With n nodes, node i owns the tokens floor(256·i/n) to floor(256·(i+1)/n)−1.
 *
 * A key's replicas follow clockwise from the owner, as in Dynamo (DeCandia et al., 2007), but
 * without virtual nodes: there are few positions, and an operator can name them.
 */
export interface RingInit {
  readonly epoch: number;
  readonly partitioner: Partitioner;
  /** How many replicas a key should have; on a smaller ring every node is one. */
  readonly replicationFactor: number;
  /** The owner of each token, 256 of them; during a change those from before it. */
  readonly owners: readonly string[];
  /** What an operator is changing, if anything. */
  readonly change?: RingChange | undefined;
  /** Who holds each token, 256 of them; by default what follows from the owners. */
  readonly places?: readonly TokenPlace[];
  /** See {@link Ring.origin}; by default this ring is the first one. */
  readonly origin?: string;
  /** Where the nodes are, those that own nothing included. */
  readonly addresses?: readonly NodeAddress[];
  readonly versionBaseline?: bigint;
  readonly zones?: Zones;
}

/** Who holds a token, and since when. */
export interface TokenPlace {
  /** The preference list. Of a joint token these are the old replicas: what was written before is here. */
  readonly replicas: readonly string[];
  /** Of a joint token the preference list that takes the place of the old one. */
  readonly next?: readonly string[] | undefined;
  /** The epoch in which one of the lists changed last; 0 if none ever did. */
  readonly changedAt: number;
  /** By node: the epoch in which each of them became a replica, if that was not the first. */
  readonly enteredAt: Readonly<Record<string, number>>;
}

/**
 * An operator's wish: other owners. The tokens take their new places a few at a time, and nobody
 * needs the operator any more.
 */
export interface RingChange {
  /** The id of the plan that the operator has agreed to. */
  readonly id: string;
  /** The command in the operator's words. */
  readonly command: string;
  /** The owner of each token when all is done. */
  readonly owners: readonly string[];
  /** Whether no further tokens begin to move. */
  readonly isPaused: boolean;
  /** Nodes that the operator has given up: nobody waits for what only they hold. */
  readonly without: readonly string[];
  /** The node that leaves the ring with this change. It stays until nobody needs it any more. */
  readonly leaver?: string | undefined;
  /** All zone labels after the change, if it relabels nodes. */
  readonly zones?: Zones | undefined;
}

/**
 * The current ring. Keep the view, not the ring: an operator may change the ring at any time. A
 * request reads it once, when it is planned.
 */
export interface RingView {
  readonly current: Ring;
}

/** Keeps the current ring, and gets to know newer ones. */
export interface RingKeeper extends RingView {
  /**
   * Takes a newer ring for the current one as soon as it is durable: a node that forgot it in a crash
   * would answer requests again that the others refuse.
   *
   * @returns when it is the current one; `undefined` if it is already, or if a newer one is.
   */
  adopt(ring: Ring): Promise<void> | undefined;
  /** Calls back, in the order of the calls, with each ring that becomes the current one. */
  onChange(listener: (ring: Ring, before: Ring) => void): void;
}

export class Ring {
  readonly epoch: number;
  readonly partitioner: Partitioner;
  readonly replicationFactor: number;
  /** All nodes, in the order in which they came. */
  readonly nodes: readonly string[];
  readonly addresses: readonly NodeAddress[];
  /** The owner of each token; during a change those from before it. */
  readonly owners: readonly string[];
  readonly change: RingChange | undefined;
  readonly places: readonly TokenPlace[];
  /**
   * The first ring of the cluster as text. It never changes, so two nodes that show different ones
   * belong to different clusters, however their rings have changed since.
   */
  readonly origin: string;
  /** The epoch in which a token changed its replicas last: who knows it has missed nothing. */
  readonly lastMove: number;
  /** The hybrid clock of the latest restore, or 0; see `version-baseline.ts`. */
  readonly versionBaseline: bigint;
  /** The zone labels; during a change, those from before it. */
  readonly zones: Zones;
  /** By node, as far as somebody has asked. */
  readonly #held = new Map<string, TokenSet>();

  constructor(init: RingInit) {
    assert(init.owners.length === tokenCount, 'a ring has 256 owners');
    assert(init.replicationFactor >= 1, 'a key has at least one replica');
    this.epoch = init.epoch;
    this.partitioner = init.partitioner;
    this.replicationFactor = init.replicationFactor;
    this.owners = init.owners;
    this.change = init.change;
    this.versionBaseline = init.versionBaseline ?? 0n;
    this.zones = init.zones ?? noZones;
    this.addresses = init.addresses ?? [];
    const named = this.addresses.map(({ name }) => name);
    const { owners = [], leaver } = init.change ?? {};
    const leaving = leaver === undefined ? [] : [leaver];
    this.nodes = [...new Set([...named, ...init.owners, ...owners, ...leaving])];
    this.places =
      init.places ??
      preferenceLists(init.owners, init.replicationFactor, this.zones).map((replicas) => {
        return { replicas, changedAt: 0, enteredAt: {} };
      });
    assert(this.places.length === tokenCount, 'a ring has 256 places');
    this.lastMove = Math.max(...this.places.map(({ changedAt }) => changedAt));
    this.origin = init.origin ?? this.digest();
  }

  /** How many replicas each key has: the replication factor, or all nodes if there are fewer. */
  get replicas(): number {
    return Math.min(this.replicationFactor, new Set(this.owners).size);
  }

  /** The zone labels once the current change, if any, is complete. */
  get targetZones(): Zones {
    return this.change?.zones ?? this.zones;
  }

  get hasZones(): boolean {
    return this.zones.size > 0 || this.targetZones.size > 0;
  }

  /** The node that owns a token. */
  ownerOf(token: Token): string {
    const [owner] = this.preferenceList(token);
    assert(owner !== undefined, 'a token has an owner');
    return owner;
  }

  /** Who holds a token, with all that is known of it. */
  placeOf(token: Token): TokenPlace {
    const place = this.places[token];
    assert(place !== undefined, 'a token is 0 to 255');
    return place;
  }

  /**
   * The nodes that hold a token: the owner first; see `placement.ts`. While the token
   * is joint these are the old replicas.
   */
  preferenceList(token: Token): readonly string[] {
    return this.placeOf(token).replicas;
  }

  /** The nodes that hold a token, with those that are about to. */
  holdersOf(token: Token): readonly string[] {
    const { replicas, next } = this.placeOf(token);
    return next === undefined ? replicas : [...new Set([...replicas, ...next])];
  }

  /** Whether a node holds a token, or is about to. */
  holds(node: string, token: Token): boolean {
    const { replicas, next } = this.placeOf(token);
    return replicas.includes(node) || next?.includes(node) === true;
  }

  /** The tokens that a node holds, with those that it is about to. */
  tokensHeld(node: string): TokenSet {
    const known = this.#held.get(node);
    if (known !== undefined) return known;
    const held = TokenSet.of([...this.places.keys()].filter((token) => this.holds(node, token)));
    this.#held.set(node, held);
    return held;
  }

  /** The tokens that are on their way from one list of replicas to another. */
  get jointTokens(): TokenSet {
    return TokenSet.of(
      [...this.places.keys()].filter((token) => this.places[token]?.next !== undefined),
    );
  }

  /** How many tokens a node owns. */
  tokensOwned(node: string): number {
    return this.places.filter(({ replicas: [owner] }) => owner === node).length;
  }

  /** The ring as text, without addresses, changes and what they have led to so far. */
  digest(): string {
    const parts = this.ranges().map(({ owner, first, last }) => `${first}-${last}:${owner}`);
    const zones = this.zones.size === 0 ? '' : ` zones=${formatZones(this.zones)}`;
    return `epoch=${this.epoch} partitioner=${this.partitioner.name} replication-factor=${this.replicationFactor} owners=${parts.join(',')}${zones}`;
  }

  /** Runs of consecutive tokens with one owner, from token 0 on. */
  ranges(): readonly TokenRange[] {
    const ranges: { owner: string; first: Token; last: Token }[] = [];
    for (const token of this.places.keys()) {
      const owner = this.ownerOf(token);
      const current = ranges.at(-1);
      if (current?.owner === owner) current.last = token;
      else ranges.push({ owner, first: token, last: token });
    }
    return ranges;
  }

  /** The same with all nodes that hold them, split further where those differ. */
  heldRanges(): readonly HeldRange[] {
    const ranges: (HeldRange & { last: Token })[] = [];
    const isSame = (left: readonly string[], right: readonly string[]) =>
      left.join() === right.join();
    for (const [token, { replicas: preferenceList, next = [] }] of this.places.entries()) {
      const current = ranges.at(-1);
      const isOne =
        current && isSame(current.preferenceList, preferenceList) && isSame(current.next, next);
      if (isOne) current.last = token;
      else ranges.push({ preferenceList, next, first: token, last: token });
    }
    return ranges;
  }
}

/** Consecutive tokens of one owner, both ends included. */
export interface TokenRange {
  readonly owner: string;
  readonly first: Token;
  readonly last: Token;
}

/** Consecutive tokens that the same nodes hold. */
export interface HeldRange extends Pick<TokenRange, 'first' | 'last'> {
  /** The owner first, then clockwise. */
  readonly preferenceList: readonly string[];
  /** The nodes that are about to take their place; none if the tokens are not joint. */
  readonly next: readonly string[];
}

/** The owners of an even ring: 256 tokens dealt to the nodes (1 to 256) in order, in equal arcs. */
export function evenOwners(nodes: readonly string[]): readonly string[] {
  assert(nodes.length >= 1 && nodes.length <= tokenCount, 'a ring has 1 to 256 nodes');
  return nodes.flatMap((node, index) => {
    const first = Math.floor((tokenCount * index) / nodes.length);
    const next = Math.floor((tokenCount * (index + 1)) / nodes.length);
    return Array<string>(next - first).fill(node);
  });
}
