/**
 * Zone failures for `--zones` runs. They draw on random streams of their own, so a seed without zones
 * is unaffected.
 */
import type { Ring } from '../../../src/model/ring.ts';
import { planZones } from '../../../src/server/ring/zone-plan.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import type { Fault } from './faults.ts';
import type { Profile } from './profile.ts';

const zoneNames: readonly string[] = ['a', 'b', 'c'];

/** Cluster sizes at which nodes share a zone. */
export const zonedSizes: readonly number[] = [4, 5, 6, 6, 7];

/** A zone for each node, including later newcomers. The founders span three zones, often unevenly. */
export function drawZones(seed: number, { nodes, faults }: Profile): readonly string[] {
  const random = new SeededRandom(seed * 2 + 9);
  const zones = [...zoneNames];
  while (zones.length < nodes)
    zones.splice(random.below(zones.length + 1), 0, random.pick(zoneNames));
  return [...zones, ...Array.from({ length: faults }, () => random.pick(zoneNames))];
}

/** One to three faults, each of which hits the whole zone of its node. */
export function planZoneFaults(seed: number, names: readonly string[], profile: Profile): Fault[] {
  if (!profile.hasZones) return [];
  const random = new SeededRandom(seed * 2 + 11);
  return Array.from({ length: 1 + random.below(3) }, () => ({
    atMs: random.below(profile.durationMs),
    kind: random.pick(['kill-zone', 'isolate-zone'] as const),
    node: random.pick(names),
    other: '',
    durationMs: 1 + random.below(profile.faultMsMax),
    detail: random.fraction(),
  }));
}

/** All nodes in the zone of a node. */
export function zoneMembers(cluster: SimulatedCluster, node: string): readonly string[] {
  return cluster.names.filter((other) => cluster.zoneOf(other) === cluster.zoneOf(node));
}

/** Cuts a zone off from the others. Its nodes still reach each other. */
export function isolateZone(cluster: SimulatedCluster, node: string): void {
  const members = zoneMembers(cluster, node);
  for (const outside of cluster.names.filter((other) => !members.includes(other))) {
    for (const inside of members) {
      cluster.network.cut(inside, outside);
      cluster.network.cut(outside, inside);
    }
  }
}

/** Whether the ring would span one zone fewer without a node. */
export function isLastInZone({ owners, zones }: Ring, node: string): boolean {
  const isPeer = (owner: string): boolean => owner !== node && zones.get(owner) === zones.get(node);
  return zones.has(node) && !owners.some(isPeer);
}

/** Starts a ring change that gives a node the label of another zone. */
export function relabel(cluster: SimulatedCluster, node: string): void {
  const zone = zoneNames.find((name) => name !== cluster.ring.zones.get(node)) ?? '';
  // The change may be rejected, or fail to reach a majority.
  cluster.carryOut(node, (ring) => planZones(ring, new Map([[node, zone]]))).catch(() => undefined);
}
