/**
 * Replica placement. A token's replicas are its owner and the next owners clockwise. That alone
 * could put a majority in one zone, so the walk skips nodes whose zone already has a replica, as
 * Cassandra does for racks. If there are fewer zones than replicas, each further lap adds at most
 * one more replica per zone.
 *
 * Invariant: the results of these functions never change between releases, because every node
 * derives the first ring from them. See docs/adr/0004-token-ring.md and
 * docs/adr/0024-zone-aware-placement.md.
 */

import { noZones, type Zones } from './zones.ts';

/** The replicas of each token, owner first. Consecutive tokens of one owner share their list. */
export function preferenceLists(
  owners: readonly string[],
  replicationFactor: number,
  zones: Zones = noZones,
): readonly (readonly string[])[] {
  const starts: number[] = [];
  for (let token = 0; token < owners.length; token++) {
    if (owners[token] !== owners[token - 1]) starts.push(token);
  }
  const runs = starts.map((start) => owners[start] ?? '');
  const replicas = Math.min(replicationFactor, new Set(runs).size);
  const zoneCount = new Set(runs.map((node, run) => zones.get(node) ?? run)).size;
  const lists: (readonly string[])[] = [];
  for (let run = 0; run < runs.length; run++) {
    const list = walk(runs, run, replicas, { zones, zoneCount });
    while (lists.length < (starts[run + 1] ?? owners.length)) lists.push(list);
  }
  return lists;
}

function walk(
  runs: readonly string[],
  start: number,
  count: number,
  { zones, zoneCount }: { readonly zones: Zones; readonly zoneCount: number },
): string[] {
  const list: string[] = [];
  for (let step = 0; list.length < count; step++) {
    const node = runs[(start + step) % runs.length] ?? '';
    if (list.includes(node)) continue;
    const zone = zones.get(node);
    // An unlabelled node shares a zone with no other node.
    const inZone = zone === undefined ? 0 : list.filter((each) => zones.get(each) === zone).length;
    const lap = Math.floor(step / runs.length);
    if (inZone <= lap) list.push(node);
    // Once every zone has its share for this lap, the rest of the lap can add nothing.
    if (list.length === zoneCount * (lap + 1)) step = (lap + 1) * runs.length - 1;
  }
  return list;
}

/**
 * Orders nodes so that those of each zone are evenly spaced around the ring. Of two neighbours in one
 * zone, the first would receive nearly all of that zone's replicas. Without zones the order is kept.
 */
export function alternateZones(nodes: readonly string[], zones: Zones): readonly string[] {
  const groups = new Map<string | number, string[]>();
  for (const [index, node] of nodes.entries()) {
    const zone = zones.get(node) ?? index;
    groups.set(zone, [...(groups.get(zone) ?? []), node]);
  }
  return [...groups.values()]
    .sort((left, right) => right.length - left.length)
    .flatMap((group, offset) =>
      group.map((node, rank) => ({ node, position: (rank * groups.size + offset) / group.length })),
    )
    .sort((left, right) => left.position - right.position)
    .map(({ node }) => node);
}
