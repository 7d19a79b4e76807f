import { preferenceLists } from '../../model/placement.ts';
import type { Ring } from '../../model/ring.ts';
import type { Zones } from '../../model/zones.ts';
import { addLoads, noLoad, type TokenLoad } from './token-loads.ts';

/**
 * Evens out what the nodes carry. A token weighs as much as its part of all bytes and its part of all calls
 * together, and each of its replicas carries that.
 *
 * It moves one run of tokens after the other, from an end of what a node owns in a row, and takes of all such
 * moves the one that helps most, until no node carries much more than the average. So there are few moves, and
 * what a node owns stays in few pieces. Who holds a token follows from the owners, as ever: always different nodes.
 */
export function ownersByLoad(ring: Ring, loads: readonly TokenLoad[]): readonly string[] {
  const weights = weightsOf(loads);
  if (weights === undefined) return ring.owners;
  const scale = new Scale(ring, weights);
  let owners = ring.owners;
  for (let moves = 0; moves < movesMax; moves++) {
    const carried = scale.weigh(owners);
    if (Math.max(...carried.values()) <= scale.average * (1 + tolerance)) return owners;
    const better = bestMove(owners, scale, carried);
    if (better === undefined) return owners;
    owners = better;
  }
  return owners;
}

/** What a node carries. */
export interface NodeLoad extends TokenLoad {
  /** Its part of what all nodes carry, from 0 to 1. */
  readonly part: number;
}

/** What each node carries if the tokens have certain owners. */
export function carriedLoads(
  ring: Ring,
  owners: readonly string[],
  loads: readonly TokenLoad[],
): ReadonlyMap<string, NodeLoad> {
  const scale = new Scale(ring, weightsOf(loads) ?? []);
  const weights = scale.weigh(owners);
  const all = [...weights.values()].reduce((sum, weight) => sum + weight, 0);
  const lists = preferenceLists(owners, ring.replicationFactor, ring.zones);
  const sumOf = (node: string) =>
    loads.filter((_, token) => lists[token]?.includes(node)).reduce(addLoads, noLoad);
  return new Map(
    [...weights].map(([node, weight]) => [node, { ...sumOf(node), part: weight / all }]),
  );
}

/** How much more than the average a node may carry. */
const tolerance = 0.1;
/** By which part each token that moves has to make the sum of squares smaller: none moves for next to nothing. */
const gainPerToken = 0.000_2;
const movesMax = 32;
/** How many nodes may get a run: those that carry the least. */
const heirsMax = 4;
/** With fewer keys, or fewer calls, chance decides which token has more. */
const countMin = 10_000;

/** Whether enough is known of the loads to go by them. */
export function isTelling(loads: readonly TokenLoad[]): boolean {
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

/** Says what each node carries if the tokens have certain owners. */
class Scale {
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
    const carried = new Map<string, number>();
    const lists = preferenceLists(owners, this.#replicationFactor, this.#zones);
    let sum = 0;
    // Neighbours with one owner share their list: added up first, they take a tenth of the time.
    for (let token = 0; token < lists.length; token++) {
      sum += this.#weights[token] ?? 0;
      const list = lists[token] ?? [];
      if (list === lists[token + 1]) continue;
      for (const node of list) carried.set(node, (carried.get(node) ?? 0) + sum);
      sum = 0;
    }
    return carried;
  }
}

/** The owners after the move that helps most; `undefined` if none helps. */
function bestMove(
  owners: readonly string[],
  scale: Scale,
  carried: ReadonlyMap<string, number>,
): readonly string[] | undefined {
  const heirs = [...carried].sort(([, left], [, right]) => left - right).slice(0, heirsMax);
  const before = squaresOf(carried);
  let best: readonly string[] | undefined;
  let least = before;
  for (const { first, last } of runsAtEnds(owners)) {
    for (const [heir] of heirs) {
      if (heir === owners[first]) continue;
      const moved = owners.slice().fill(heir, first, last + 1);
      const after = scale.weigh(moved);
      const cost = squaresOf(after) + before * gainPerToken * (last + 1 - first);
      // Nobody is to own nothing.
      if (cost >= least || after.size < carried.size) continue;
      best = moved;
      least = cost;
    }
  }
  return best;
}

function squaresOf(carried: ReadonlyMap<string, number>): number {
  return [...carried.values()].reduce((sum, weight) => sum + weight * weight, 0);
}

/** Runs of tokens that begin or end where the owner changes. Of the long ones some lengths are enough. */
function* runsAtEnds(owners: readonly string[]): Iterable<{ first: number; last: number }> {
  for (let start = 0; start < owners.length; ) {
    let end = start;
    while (end + 1 < owners.length && owners[end + 1] === owners[start]) end++;
    for (let length = 1; length <= end + 1 - start; length += Math.ceil(length / 8)) {
      yield { first: start, last: start + length - 1 };
      yield { first: end + 1 - length, last: end };
    }
    start = end + 1;
  }
}
