import { tokenCount } from '../../model/partitioner.ts';
import { alternateZones, preferenceLists } from '../../model/placement.ts';
import { evenOwners, type Ring } from '../../model/ring.ts';
import type { Zones } from '../../model/zones.ts';

/**
 * The owners of a ring in which a further node has as many tokens as the others, each one run of them.
 *
 * A node that took some tokens of everybody would be a replica of nearly all keys, since replicas follow
 * clockwise. So the tokens are dealt anew, and of all places for the newcomer, and all ways to turn the ring so
 * that one of the others keeps its first token, the one counts that has the fewest tokens copied.
 */
export function evenOwnersWith(ring: Ring, node: string): readonly string[] {
  const others = [...new Set(ring.owners)].filter((owner) => owner !== node);
  const orders = others
    .slice(0, placesMax)
    .map((_, place) => [...others.slice(0, place + 1), node, ...others.slice(place + 1)]);
  const { zones } = ring;
  if (zones.size === 0) return cheapestOwners(ring, orders, zones);
  // With zones the order decides how many tokens each node holds, which outweighs one-time copying.
  const candidates = [...orders, ...orders.map((order) => alternateZones(order, zones))];
  const skews = candidates.map((order) => skewOf(ring, order, zones));
  const mostEven = candidates.filter((_, index) => skews[index] === Math.min(...skews));
  return cheapestOwners(ring, mostEven, zones);
}

/** Keeps the given owners, unless alternating their zones spreads the replicas clearly better. */
export function spreadWithinZones(
  ring: Ring,
  owners: readonly string[],
  zones: Zones,
): readonly string[] {
  const nodes = [...new Set(owners)];
  if (!nodes.every((node) => zones.has(node))) return owners;
  const alternating = cheapestOwners(ring, [alternateZones(nodes, zones)], zones);
  const isBetter = skewOf(ring, alternating, zones) * skewTolerance < skewOf(ring, owners, zones);
  return isBetter ? alternating : owners;
}

/** Corresponds to nodes that deviate from an even share by about a fifth. */
const skewTolerance = 1.04;

/** The sum of the squared replica counts of all nodes, which is lowest for an even spread. */
function skewOf(ring: Ring, owners: readonly string[], zones: Zones): number {
  const held = new Map<string, number>();
  for (const node of preferenceLists(owners, ring.replicationFactor, zones).flat()) {
    held.set(node, (held.get(node) ?? 0) + 1);
  }
  return [...held.values()].reduce((sum, count) => sum + count * count, 0);
}

/** Equal ranges in one of the given node orders, rotated so that the fewest tokens are copied. */
function cheapestOwners(
  ring: Ring,
  orders: readonly (readonly string[])[],
  zones: Zones,
): readonly string[] {
  let best = ring.owners;
  let fewest = Number.POSITIVE_INFINITY;
  for (const order of orders) {
    const even = evenOwners(order);
    for (const kept of new Set(ring.owners)) {
      const shift = even.indexOf(kept) - ring.owners.indexOf(kept) + tokenCount;
      const owners = even.map((_, token) => even[(token + shift) % tokenCount] ?? kept);
      const copies = copiesFor(ring, owners, zones);
      if (copies >= fewest) continue;
      best = owners;
      fewest = copies;
    }
  }
  return best;
}

/** With more nodes than that the place hardly matters, and the search takes long. */
const placesMax = 8;

/** How many tokens all nodes together have to copy until a ring has these owners. */
function copiesFor(ring: Ring, owners: readonly string[], zones: Zones): number {
  return preferenceLists(owners, ring.replicationFactor, zones).reduce(
    (sum, list, token) => sum + list.filter((node) => !ring.holds(node, token)).length,
    0,
  );
}

/**
 * The owners of a ring in which every node that has tokens has as many as the others, give or take one. The
 * fewest tokens change their owner, and of all ways to choose them this takes one of those with the fewest copies.
 */
export function balancedOwners(ring: Ring): readonly string[] {
  const tokensOf = new Map<string, number[]>();
  for (const [token, owner] of ring.owners.entries()) {
    tokensOf.set(owner, [...(tokensOf.get(owner) ?? []), token]);
  }
  const part = Math.floor(tokenCount / tokensOf.size);
  const larger = tokenCount - part * tokensOf.size;
  // Where parts cannot be equal, those that have too much keep one more, the nearest to that first.
  const byCount = [...tokensOf].sort(([, left], [, right]) => left.length - right.length);
  const rich = byCount.filter(([, { length }]) => length > part);
  const others = byCount.filter(([, { length }]) => length <= part);
  const goals = new Map(
    [...rich, ...others].map(([node], rank) => [node, part + (rank < larger ? 1 : 0)]),
  );
  const missing = [...tokensOf].flatMap(([node, tokens]) =>
    Array<string>(Math.max(0, (goals.get(node) ?? 0) - tokens.length)).fill(node),
  );
  const waysToGive = [true, false].map((isFromStart) =>
    [...tokensOf].flatMap(([node, tokens]) => {
      const kept = Math.min(tokens.length, goals.get(node) ?? 0);
      return isFromStart ? tokens.slice(0, tokens.length - kept) : tokens.slice(kept);
    }),
  );
  const ways = waysToGive.flatMap((given) =>
    [...new Set(missing)].map((first) => {
      const start = missing.indexOf(first);
      const heirs = [...missing.slice(start), ...missing.slice(0, start)];
      const owners = [...ring.owners];
      for (const token of given.sort((left, right) => left - right)) {
        owners[token] = heirs.shift() ?? ring.ownerOf(token);
      }
      return { owners, copies: copiesFor(ring, owners, ring.zones) };
    }),
  );
  const best = ways.sort((left, right) => left.copies - right.copies)[0];
  return best?.owners ?? ring.owners;
}
