import {
  type ConsistencyLevel,
  isLinearizable,
  requiredAcks,
} from '../../../model/consistency-level.ts';
import type { Token } from '../../../model/partitioner.ts';
import type { Ring, RingView } from '../../../model/ring.ts';
import type { FailureDetector } from '../../protocol/failure-detector.ts';
import type { ReplicaDirectory } from '../../protocol/ports.ts';
import { isMet, type Quorum } from '../../protocol/quorum-tally.ts';

/** What a request does to its key. A replica with a full disk still accepts deletes. */
export type Access = 'read' | 'put' | 'delete';

/**
 * An immutable snapshot of the replicas that a request may use and the responses that it needs,
 * like Cassandra's replica plan. A token is joint while it moves from its old replicas to its next
 * ones.
 */
export interface ReplicaPlan {
  readonly key: Uint8Array;
  readonly token: Token;
  readonly level: ConsistencyLevel;
  /** See {@link isLinearizable}. */
  readonly isLinearizable: boolean;
  /** Responses needed; exceeds the number of replicas if the level is unreachable. */
  readonly required: number;
  /** The quorums to meet: the current replicas first, then the next ones of a joint token. */
  readonly quorums: readonly Quorum[];
  readonly access: Access;
  readonly ringEpoch: number;
  /** The key's preference list, followed by any bootstrapping replicas. */
  readonly replicas: readonly string[];
  /** The replicas that serve reads, nearest first. */
  readonly readable: readonly string[];
  /** The replicas that accept writes, nearest first. */
  readonly writable: readonly string[];
}

/** The current availability and latency of each node. */
export interface LivenessView {
  servesReads(node: string): boolean;
  takesWrites(node: string, isDelete?: boolean): boolean;
  distanceMs(node: string): number;
}

/** Plans a request for a key at a level. */
export function planReplicas(
  ring: Ring,
  liveness: LivenessView,
  key: Uint8Array,
  level: ConsistencyLevel,
  access: Access = 'read',
): ReplicaPlan {
  const token = ring.partitioner.tokenOf(key);
  const { replicas: nodes, next } = ring.placeOf(token);
  const quorums = quorumsOf(ring, token, level, access);
  const replicas = next === undefined ? nodes : ring.holdersOf(token);
  const nearest = nearestFirst(replicas, liveness);
  const isAsked = next === undefined || isLinearizable(level);
  const answering = isAsked ? nearest : nearest.filter((node) => nodes.includes(node));
  return {
    key,
    token,
    level,
    isLinearizable: isLinearizable(level),
    required: requiredAcks(level, nodes.length),
    quorums,
    access,
    ringEpoch: ring.epoch,
    replicas,
    readable: filter(answering, (node) => liveness.servesReads(node)),
    writable: filter(nearest, (node) => liveness.takesWrites(node, access === 'delete')),
  };
}

/** The quorums that a request for the token must meet. */
export function quorumsOf(
  ring: Ring,
  token: Token,
  level: ConsistencyLevel,
  access: Access = 'read',
): readonly Quorum[] {
  const { replicas: nodes, next } = ring.placeOf(token);
  const required = requiredAcks(level, nodes.length);
  const quorums = [{ nodes, required }];
  if (next === undefined) return quorums;
  if (isLinearizable(level)) {
    quorums.push({ nodes: next, required: requiredAcks(level, next.length) });
  } else if (access !== 'read') {
    // Streaming may have passed the key, and after the move a read at ALL asks only the next replicas.
    quorums.push({ nodes: next, required: 1 });
  }
  return quorums;
}

/**
 * The nearest replicas that meet the quorums. For a joint token, replicas in both sets come first:
 * they count twice, and a bootstrapping replica may have no data yet.
 */
export function firstAsked({ quorums, readable, required }: ReplicaPlan): readonly string[] {
  if (quorums.length === 1) return readable.slice(0, required);
  const stays = (node: string) => quorums.every(({ nodes }) => nodes.includes(node));
  const asked: string[] = [];
  for (const node of [...readable.filter(stays), ...readable.filter((one) => !stays(one))]) {
    const isWanted = (quorum: Quorum) =>
      quorum.nodes.includes(node) && !isMet([quorum], (one) => asked.includes(one));
    if (quorums.some(isWanted)) asked.push(node);
  }
  return asked;
}

/** Returns the plan with `node` first in the read order. */
export function askingFirst(plan: ReplicaPlan, node: string | undefined): ReplicaPlan {
  if (node === undefined || !plan.readable.includes(node)) return plan;
  return { ...plan, readable: [node, ...plan.readable.filter((other) => other !== node)] };
}

/** Plans a request again if the ring has changed since; `undefined` if it has not. */
export function replan(
  { ring, replicas }: { readonly ring: RingView; readonly replicas: LivenessView },
  { key, level, ringEpoch, access }: ReplicaPlan,
): ReplicaPlan | undefined {
  const { current } = ring;
  return current.epoch > ringEpoch
    ? planReplicas(current, replicas, key, level, access)
    : undefined;
}

/**
 * Whether this node currently reaches too few replicas. The request should then fail early, so that
 * the client can try a node outside the partition.
 */
export function isCutOff({ quorums, access }: ReplicaPlan, replicas: LivenessView): boolean {
  const isReached = (node: string) =>
    replicas.servesReads(node) &&
    replicas.takesWrites(node, access === 'delete') &&
    replicas.distanceMs(node) < Number.POSITIVE_INFINITY;
  return !isMet(quorums, isReached);
}

/** The node at which the coordinators of a contended key meet. They may disagree after a failure. */
export function firstLiveReplica(
  context: {
    readonly ring: RingView;
    readonly replicas: LivenessView;
    readonly failures: FailureDetector;
  },
  key: Uint8Array,
): string | undefined {
  const { failures, replicas } = context;
  const ring = context.ring.current;
  const isLive = (node: string) =>
    replicas.servesReads(node) && replicas.takesWrites(node) && failures.isResponsive(node);
  return ring.preferenceList(ring.partitioner.tokenOf(key)).find(isLive);
}

/** Sorted by distance, and otherwise in the order of the preference list. */
function nearestFirst(replicas: readonly string[], liveness: LivenessView): readonly string[] {
  const nearest = [...replicas];
  const distancesMs = replicas.map((node) => liveness.distanceMs(node));
  // For so few replicas, insertion sort is cheaper than a comparator call per pair.
  for (let from = 1; from < nearest.length; from++) {
    for (let at = from; at > 0 && (distancesMs[at - 1] ?? 0) > (distancesMs[at] ?? 0); at--) {
      swap(nearest, at);
      swap(distancesMs, at);
    }
  }
  return nearest;
}

/** Swaps an item with the one before it. */
function swap<Item>(items: Item[], at: number): void {
  const [before, item] = [items[at - 1], items[at]];
  if (before === undefined || item === undefined) return;
  items[at - 1] = item;
  items[at] = before;
}

/** As `Array.filter`, without a new array if all nodes pass, which is nearly always the case. */
function filter(nodes: readonly string[], isKept: (node: string) => boolean): readonly string[] {
  return nodes.every(isKept) ? nodes : nodes.filter(isKept);
}

/** Whether a quorum of `nodes` can queue a request of this size. */
export function haveCapacity(
  replicas: Pick<ReplicaDirectory, 'clientOf'>,
  { quorums }: ReplicaPlan,
  nodes: readonly string[],
  bytes: number,
): boolean {
  return isMet(
    quorums,
    (node) => nodes.includes(node) && replicas.clientOf(node).hasCapacity(bytes),
  );
}
