import type { Ring } from '../../../src/model/ring.ts';
import { dataPath } from '../../support/disk/simulated-disk.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import { type Fault, isDiskFault, isLeave } from './faults.ts';

/** Ways in which a node outside the healthy majority stays broken. */
export const permanentFaults = {
  dead: (cluster, node) => cluster.kill(node),
  frozen: (cluster, node) => cluster.host(node).pause(),
  isolated: (cluster, node) => cutLinks(cluster, node, cluster.names, cluster.names),
  'cannot send': (cluster, node) => cutLinks(cluster, node, cluster.names, []),
  'cannot receive': (cluster, node) => cutLinks(cluster, node, [], cluster.names),
  'cut off from one peer': (cluster, node) => {
    const peer = [cluster.random.pick(cluster.names.filter((other) => other !== node))];
    cutLinks(cluster, node, peer, peer);
  },
  'behind a congested link': ({ network, random }, node) => {
    const { delayMs } = network;
    const extraMs = random.pick([300, 700, 2_000]);
    network.delayMs = (from, to) =>
      delayMs(from, to) + (from === node || to === node ? extraMs : 0);
  },
  'in a crash loop': crashRepeatedly,
  'out of disk space': (cluster, node) => {
    cluster.disk(node).fileSystem.spaceLevel = 'exhausted';
  },
  'down to its disk reserve': (cluster, node) => {
    cluster.disk(node).fileSystem.spaceLevel = 'reserve-only';
  },
  'on a hung disk': (cluster, node) => cluster.disk(node).fileSystem.stall(),
  'on a slow disk': (cluster, node) => {
    cluster.disk(node).fileSystem.slownessMs = cluster.random.pick([300, 600, 1_500, 4_000]);
  },
  'without its journal': (cluster, node) =>
    cluster.disk(node).fileSystem.volume.remove(`${dataPath}/journal`),
  'on a wrong clock': (cluster, node) => {
    cluster.host(node).skewMs = cluster.random.pick([-3_600_000, -2_000, 2_000, 3_600_000]);
  },
} satisfies Record<string, (cluster: SimulatedCluster, node: string) => void>;

export type PermanentFault = keyof typeof permanentFaults;

/** Faults under which a node serves some requests and fails others, whatever its status says. */
export const intermittentFaults: ReadonlySet<PermanentFault | undefined> = new Set([
  'behind a congested link',
  'in a crash loop',
]);

function crashRepeatedly(cluster: SimulatedCluster, node: string): void {
  const { random, time } = cluster;
  // The node may also fail to start.
  if (cluster.host(node).isDead) cluster.boot(node).catch(() => undefined);
  else cluster.kill(node);
  time.at(time.nowMs + 200 + random.below(3_000), () => crashRepeatedly(cluster, node));
}

function cutLinks(
  { network }: SimulatedCluster,
  node: string,
  to: readonly string[],
  from: readonly string[],
): void {
  for (const peer of to) network.cut(node, peer);
  for (const peer of from) network.cut(peer, node);
}

/**
 * Picks as many nodes as can stay broken while every token keeps a majority of its replicas. A node
 * that lost data comes first, since it cannot count as healthy.
 */
export function pickUnhealthy(
  ring: Ring,
  faults: readonly Fault[],
  random: SeededRandom,
  wanted?: PermanentFault,
): ReadonlyMap<string, PermanentFault> {
  if (ring.hasZones) return pickZone(ring, faults, random);
  // A ring change may put any nodes into one replica set, and each leave may shorten the sets.
  const isChanging = faults.some(({ kind }) => kind === 'ring');
  const leaves = faults.filter(({ kind, detail }) => kind === 'ring' && isLeave(detail)).length;
  const nodesMin = Math.max(ring.nodes.length - leaves, Math.min(ring.nodes.length, 3));
  const minority = Math.floor((Math.min(ring.preferenceList(0).length, nodesMin) - 1) / 2);
  const replicaSets = isChanging ? [ring.nodes] : ring.places.map(({ replicas }) => replicas);
  const candidates = [
    ...faults.filter(({ kind }) => isDiskFault(kind)).map(({ node }) => node),
    ...ring.nodes.map(() => random.pick(ring.nodes)),
  ];
  const kinds = Object.keys(permanentFaults) as PermanentFault[];
  const unhealthy = new Map<string, PermanentFault>();
  for (const node of candidates) {
    const isLost = (replica: string) => replica === node || unhealthy.has(replica);
    if (replicaSets.some((replicas) => replicas.filter(isLost).length > minority)) continue;
    const drawn = random.fraction() < 0.3 ? 'dead' : random.pick(kinds);
    unhealthy.set(node, wanted ?? drawn);
  }
  return unhealthy;
}

/** Picks a whole zone by its label alone, so that a placement that depends on the zone fails the run. */
function pickZone(
  { nodes, zones }: Ring,
  faults: readonly Fault[],
  random: SeededRandom,
): ReadonlyMap<string, PermanentFault> {
  const zone = zones.get(faults.find(({ kind }) => isDiskFault(kind))?.node ?? random.pick(nodes));
  const fault = random.pick<PermanentFault>(['dead', 'dead', 'frozen', 'isolated', 'cannot send']);
  return new Map(nodes.filter((node) => zones.get(node) === zone).map((node) => [node, fault]));
}
