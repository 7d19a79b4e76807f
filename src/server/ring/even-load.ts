import { preferenceLists } from '../../model/placement.ts';
import type { Ring } from '../../model/ring.ts';
import type { Zones } from '../../model/zones.ts';
import { addLoads, noLoad, type TokenLoad } from './token-loads.ts';

/**
 * Balances load across nodes. A token's weight is its share of all bytes plus its share of all
 * requests, and each of its replicas bears that weight.
 *
 * The search is greedy: it repeatedly applies the best reassignment of a run of tokens at either
 * end of an owned range, until no node is far above the average. This keeps moves few and ranges
 * mostly contiguous. Replicas are still derived from the owners, so they remain distinct nodes.
 */
export function ownersByLoad(ring: Ring, loads: readonly TokenLoad[]): readonly string[] {
  const weights = weightsOf(loads);
  if (weights === undefined) return ring.owners;
  const model = new LoadModel(ring, weights);
  let owners = ring.owners;
  for (let moves = 0; moves < movesMax; moves++) {
    const nodeWeights = model.weigh(owners);
    if (Math.max(...nodeWeights.values()) <= model.average * (1 + tolerance)) return owners;
    const better = bestMove(owners, model, nodeWeights);
    if (better === undefined) return owners;
    owners = better;
  }
  return owners;
}

/** The total load of the tokens that a node replicates. */
export interface NodeLoad extends TokenLoad {
  /** The node's share of the cluster's load, from 0 to 1. */
  readonly part: number;
}

/** The load of each node under the given token owners. */
export function carriedLoads(
  ring: Ring,
  owners: readonly string[],
  loads: readonly TokenLoad[],
): ReadonlyMap<string, NodeLoad> {
  const model = new LoadModel(ring, weightsOf(loads) ?? []);
  const weights = model.weigh(owners);
  const all = [...weights.values()].reduce((sum, weight) => sum + weight, 0);
  const lists = preferenceLists(owners, ring.replicationFactor, ring.zones);
  const sumOf = (node: string) =>
    loads.filter((_, token) => lists[token]?.includes(node)).reduce(addLoads, noLoad);
  return new Map(
    [...weights].map(([node, weight]) => [node, { ...sumOf(node), part: weight / all }]),
  );
}

/** The fraction by which a node may exceed the average load. */
const tolerance = 0.1;
/** Minimum relative drop in the sum of squares per moved token; rules out marginal moves. */
const gainPerToken = 0.000_2;
const movesMax = 32;
/** How many of the least loaded nodes are considered as recipients of a run. */
const recipientsMax = 4;
/** Below this many keys or requests, differences between tokens are noise. */
const countMin = 10_000;

/** Whether the sample is large enough to balance by load. */
export function hasEnoughLoadData(loads: readonly TokenLoad[]): boolean {
  return weightsOf(loads) !== undefined;
}

function weightsOf(loads: readonly TokenLoad[]): readonly number[] | undefined {
  const all = loads.reduce(addLoads, noLoad);
  const [hasKeys, hasCalls] = [all.keys >= countMin, all.calls >= countMin];
  if (!(hasKeys || hasCalls)) return undefined;
  return loads.map(({ bytes, calls }) => {
    return (hasKeys ? bytes / all.bytes : 0) + (hasCalls ? calls / all.calls : 0);
  });
}

/** Computes each node's weight under a candidate assignment of owners. */
class LoadModel {
  readonly average: number;
  readonly #replicationFactor: number;
  readonly #zones: Zones;
  readonly #weights: readonly number[];

  constructor({ owners, replicas, replicationFactor, zones }: Ring, weights: readonly number[]) {
    this.#replicationFactor = replicationFactor;
    this.#zones = zones;
    this.#weights = weights;
    const all = weights.reduce((sum, weight) => sum + weight, 0);
    this.average = (all * replicas) / new Set(owners).size;
  }

  weigh(owners: readonly string[]): ReadonlyMap<string, number> {
    const nodeWeights = new Map<string, number>();
    const lists = preferenceLists(owners, this.#replicationFactor, this.#zones);
    let sum = 0;
    // Adjacent tokens of one owner share a preference list. Summing them first is ten times faster.
    for (let token = 0; token < lists.length; token++) {
      sum += this.#weights[token] ?? 0;
      const list = lists[token] ?? [];
      if (list === lists[token + 1]) continue;
      for (const node of list) nodeWeights.set(node, (nodeWeights.get(node) ?? 0) + sum);
      sum = 0;
    }
    return nodeWeights;
  }
}

/** The owners after the move that helps most; `undefined` if none helps. */
function bestMove(
  owners: readonly string[],
  model: LoadModel,
  nodeWeights: ReadonlyMap<string, number>,
): readonly string[] | undefined {
  const recipients = [...nodeWeights]
    .sort(([, left], [, right]) => left - right)
    .slice(0, recipientsMax);
  const before = squaresOf(nodeWeights);
  let best: readonly string[] | undefined;
  let least = before;
  for (const { first, last } of runsAtEnds(owners)) {
    for (const [recipient] of recipients) {
      if (recipient === owners[first]) continue;
      const moved = owners.slice().fill(recipient, first, last + 1);
      const after = model.weigh(moved);
      const cost = squaresOf(after) + before * gainPerToken * (last + 1 - first);
      // Every node must keep at least one token.
      if (cost >= least || after.size < nodeWeights.size) continue;
      best = moved;
      least = cost;
    }
  }
  return best;
}

function squaresOf(nodeWeights: ReadonlyMap<string, number>): number {
  return [...nodeWeights.values()].reduce((sum, weight) => sum + weight * weight, 0);
}

/** Runs of tokens at either end of an owned range. Long runs are sampled at increasing steps. */
function* runsAtEnds(owners: readonly string[]): Iterable<{ first: number; last: number }> {
  for (let start = 0; start < owners.length;) {
    let end = start;
    while (end + 1 < owners.length && owners[end + 1] === owners[start]) end++;
    for (let length = 1; length <= end + 1 - start; length += Math.ceil(length / 8)) {
      yield { first: start, last: start + length - 1 };
      yield { first: end + 1 - length, last: end };
    }
    start = end + 1;
  }
}
