import { assert } from '../base/assert.ts';
import type { NodeAddress } from './node-address.ts';
import { type Partitioner, type Token, tokenCount } from './partitioner.ts';
import { preferenceLists } from './placement.ts';
import { TokenSet } from './token-set.ts';
import { formatZones, noZones, type Zones } from './zones.ts';

/** The epoch of the ring with which a cluster is created. */
export const firstEpoch = 1;

/** The fields from which a {@link Ring} is constructed. */
export interface RingInit {
  readonly epoch: number;
  readonly partitioner: Partitioner;
  /** How many replicas a key should have; on a smaller ring every node is one. */
  readonly replicationFactor: number;
  /** The owners of the 256 tokens; during a change, those from before it. */
  readonly owners: readonly string[];
  /** The change in progress, if any. */
  readonly change?: RingChange | undefined;
  /** The placements of the 256 tokens; derived from the owners by default. */
  readonly places?: readonly TokenPlace[];
  /** See {@link Ring.origin}; by default this ring is the first one. */
  readonly origin?: string;
  /** The addresses of all nodes, including those that own no tokens. */
  readonly addresses?: readonly NodeAddress[];
  readonly versionBaseline?: bigint;
  readonly hasTransactions?: boolean;
  readonly zones?: Zones;
}

/** The replicas of a token and the epochs in which they were assigned. */
export interface TokenPlace {
  /** The preference list. For a joint token, the old replicas, which hold all earlier writes. */
  readonly replicas: readonly string[];
  /** The new preference list. Set only while the token is joint, that is, moving. */
  readonly next?: readonly string[] | undefined;
  /** The epoch in which either list last changed; 0 if never. */
  readonly changedAt: number;
  /** The epoch in which each node became a replica. Replicas from the initial ring are omitted. */
  readonly enteredAt: Readonly<Record<string, number>>;
}

/**
 * A reassignment of tokens requested by an operator. The cluster completes it unattended, a few
 * tokens at a time.
 */
export interface RingChange {
  /** The id of the confirmed plan. */
  readonly id: string;
  /** The request in command-line syntax. */
  readonly command: string;
  /** The owner of each token after the change. */
  readonly owners: readonly string[];
  /** While paused, no further tokens become joint. */
  readonly isPaused: boolean;
  /** Nodes that the operator declared lost. The change does not wait for their data. */
  readonly without: readonly string[];
  /** The node being decommissioned. It remains a member until its handoff completes. */
  readonly leaver?: string | undefined;
  /** All zone labels after the change, if it relabels nodes. */
  readonly zones?: Zones | undefined;
  /** The replication factor after the change, if it differs. */
  readonly replicationFactor?: number | undefined;
}

/**
 * The current ring. Keep the view, not the ring: an operator may change the ring at any time. A
 * request reads it once, when it is planned.
 */
export interface RingView {
  readonly current: Ring;
}

/** Tells whether the current ring may be obsolete. */
export interface RingCertainty {
  /** Whether the node lost its disk and has not yet confirmed the current ring. */
  readonly isUncertain: boolean;
}

/** Holds the current ring and adopts newer epochs. */
export interface RingKeeper extends RingView {
  /** Set until the ring that a rebuild inherited is replaced; see `StoredRing.formerCluster`. */
  readonly formerCluster?: string | undefined;
  /**
   * Persists a newer ring and only then makes it current. A node that lost the ring in a crash
   * would otherwise accept stale requests that its peers reject.
   *
   * @returns a promise for the adoption; `undefined` if the ring is not newer than the current one.
   */
  adopt(ring: Ring): Promise<void> | undefined;
  /**
   * Persists the version baseline of the current epoch. Only for a node that has no cluster ID yet,
   * and has therefore served no request.
   */
  setBaseline(versionBaseline: bigint): Promise<void>;
  /** Durably enables transactions, after which no earlier release opens the data directory. */
  enableTransactions(): void;
  /** Subscribes to ring changes. Listeners run in registration order. */
  onChange(listener: (ring: Ring, before: Ring) => void): void;
}

/**
 * An immutable assignment of 256 tokens to nodes, versioned by an epoch. Operators change it; node
 * failures never do. Initially node i of n owns tokens floor(256·i/n) to floor(256·(i+1)/n)−1.
 *
 * A key's replicas follow clockwise from the owner, as in Dynamo (DeCandia et al., 2007), but
 * without virtual nodes: there are few enough tokens for an operator to name them.
 */
export class Ring {
  readonly epoch: number;
  readonly partitioner: Partitioner;
  /** During a change, the factor from before it. */
  readonly replicationFactor: number;
  /** All nodes, in join order. */
  readonly nodes: readonly string[];
  readonly addresses: readonly NodeAddress[];
  /** The owner of each token; during a change those from before it. */
  readonly owners: readonly string[];
  readonly change: RingChange | undefined;
  readonly places: readonly TokenPlace[];
  /**
   * The digest of the cluster's initial ring. It never changes, so nodes with different origins
   * belong to different clusters.
   */
  readonly origin: string;
  /** The last epoch in which any placement changed. Later epochs route requests identically. */
  readonly lastMove: number;
  /** The clock at which the cluster was created or restored, or 0; see `version-baseline.ts`. */
  readonly versionBaseline: bigint;
  /**
   * Whether transactions are enabled. That is never undone, so it needs no epoch of its own: a node adopts it
   * from any ring that has it.
   */
  readonly hasTransactions: boolean;
  /** The zone labels; during a change, those from before it. */
  readonly zones: Zones;
  /** Caches {@link tokensHeld} by node. */
  readonly #held = new Map<string, TokenSet>();
  #targetLists: readonly (readonly string[])[] | undefined;

  constructor(init: RingInit) {
    assert(init.owners.length === tokenCount, 'a ring has 256 owners');
    assert(init.replicationFactor >= 1, 'a key has at least one replica');
    this.epoch = init.epoch;
    this.partitioner = init.partitioner;
    this.replicationFactor = init.replicationFactor;
    this.owners = init.owners;
    this.change = init.change;
    this.versionBaseline = init.versionBaseline ?? 0n;
    this.hasTransactions = init.hasTransactions ?? false;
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

  /** The preference list of each token once the current change, if any, is complete. */
  targetLists(): readonly (readonly string[])[] {
    const { owners = this.owners, replicationFactor = this.replicationFactor } = this.change ?? {};
    this.#targetLists ??= preferenceLists(owners, replicationFactor, this.targetZones);
    return this.#targetLists;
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

  /** The placement of a token. */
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

  /** The replicas of a token, both old and new if it is joint. */
  holdersOf(token: Token): readonly string[] {
    const { replicas, next } = this.placeOf(token);
    return next === undefined ? replicas : [...new Set([...replicas, ...next])];
  }

  /** Whether a node is a current or pending replica of a token. */
  holds(node: string, token: Token): boolean {
    const { replicas, next } = this.placeOf(token);
    return replicas.includes(node) || next?.includes(node) === true;
  }

  /** The tokens of which a node is a current or pending replica. */
  tokensHeld(node: string): TokenSet {
    const known = this.#held.get(node);
    if (known !== undefined) return known;
    const held = TokenSet.of([...this.places.keys()].filter((token) => this.holds(node, token)));
    this.#held.set(node, held);
    return held;
  }

  /** The tokens that are moving between replica sets. */
  get jointTokens(): TokenSet {
    return TokenSet.of(
      [...this.places.keys()].filter((token) => this.places[token]?.next !== undefined),
    );
  }

  /** How many tokens a node owns. */
  tokensOwned(node: string): number {
    return this.places.filter(({ replicas: [owner] }) => owner === node).length;
  }

  /** The ring's settings and ownership as text, without addresses or change state. */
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

  /** Runs of consecutive tokens with identical replica lists. */
  heldRanges(): readonly HeldRange[] {
    const ranges: (HeldRange & { last: Token })[] = [];
    const isSame = (left: readonly string[], right: readonly string[]) =>
      left.join() === right.join();
    for (const [token, { replicas: preferenceList, next = [] }] of this.places.entries()) {
      const current = ranges.at(-1);
      const extendsRange =
        current && isSame(current.preferenceList, preferenceList) && isSame(current.next, next);
      if (extendsRange) current.last = token;
      else ranges.push({ preferenceList, next, first: token, last: token });
    }
    return ranges;
  }
}

/** What a peer is known to have of the ring. */
export type KnownRing = Pick<Ring, 'epoch' | 'hasTransactions'>;

/** What a peer has once it has received a ring; `undefined` if that ring would tell it nothing new. */
export function afterReceiving(known: KnownRing, ring: Ring): KnownRing | undefined {
  const isNew = ring.epoch > known.epoch || (ring.hasTransactions && !known.hasTransactions);
  return isNew
    ? { epoch: Math.max(known.epoch, ring.epoch), hasTransactions: ring.hasTransactions }
    : undefined;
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
  /** The new replicas; empty unless the tokens are joint. */
  readonly next: readonly string[];
}

/** Assigns the 256 tokens to 1 to 256 nodes, in order and in equal contiguous ranges. */
export function evenOwners(nodes: readonly string[]): readonly string[] {
  assert(nodes.length >= 1 && nodes.length <= tokenCount, 'a ring has 1 to 256 nodes');
  return nodes.flatMap((node, index) => {
    const first = Math.floor((tokenCount * index) / nodes.length);
    const next = Math.floor((tokenCount * (index + 1)) / nodes.length);
    return Array<string>(next - first).fill(node);
  });
}
