/** Faults of ZooKeeper, and the state that membership must reach after them. */
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import type { Fault } from './faults.ts';
import type { Profile } from './profile.ts';

const kinds = [
  'zookeeper-expire',
  'zookeeper-cut',
  'zookeeper-down',
  'zookeeper-drop',
  'zookeeper-wipe',
] as const;

export type ZookeeperFaultKind = (typeof kinds)[number];

/** Longer than a session timeout. */
const faultMsMax = 9_000;
/** Covers a session timeout and a periodic read of the member list. */
const agreementMsMax = 20_000;

/** Up to three faults, from a random stream of their own. */
export function planZookeeperFaults(
  seed: number,
  names: readonly string[],
  profile: Profile,
): Fault[] {
  if (!profile.hasZookeeper) return [];
  const random = new SeededRandom(seed * 2 + 71);
  return Array.from({ length: random.below(4) }, () => ({
    atMs: random.below(profile.durationMs),
    kind: random.pick(kinds),
    node: random.pick(names),
    other: '',
    durationMs: 1 + random.below(faultMsMax),
    detail: random.fraction(),
  }));
}

/** @returns a function that ends the fault. */
export function beginZookeeperFault(
  cluster: SimulatedCluster,
  { kind, node, detail }: Fault,
): () => void {
  const { names, zookeeper } = cluster;
  if (zookeeper === undefined) throw new Error(`${kind} needs a cluster with ZooKeeper`);
  const pick = <Item>(items: readonly Item[]) => new SeededRandom(detail * 2 ** 32).pick(items);
  if (kind === 'zookeeper-expire') zookeeper.expire(node);
  if (kind === 'zookeeper-drop') {
    // The request is applied, but its response is lost.
    const request = pick(['create', 'create', 'multi', 'set', 'children'] as const);
    zookeeper.serverOf(node).injectFault(request, 'drop');
  }
  // An empty directory and an empty ZooKeeper look like a new cluster.
  if (kind === 'zookeeper-wipe' && names.every((name) => cluster.disk(name).clusterId !== ''))
    zookeeper.wipe();
  const cutOff = kind === 'zookeeper-down' ? names : kind === 'zookeeper-cut' ? [node] : [];
  const servers = cutOff.map((name) => zookeeper.serverOf(name));
  for (const server of servers) server.state = pick(['down', 'mute', 'paused'] as const);
  return () => {
    for (const server of servers) server.state = 'up';
  };
}

/** Waits until all members see each other registered, and the same leader. @returns any violations. */
export async function membershipProblems(cluster: SimulatedCluster): Promise<string[]> {
  if (cluster.zookeeper === undefined) return [];
  const disagreements = () => {
    const { nodes } = cluster.ring;
    const down = nodes.filter((node) => !cluster.isUp(node));
    if (down.length > 0) return [`${down.join(', ')} must be running`];
    const viewOf = (node: string) => cluster.engine(node).parts.membership.view();
    const [first] = nodes.map(viewOf);
    return nodes.flatMap((node) => {
      const { state, leader, registered, incarnations } = viewOf(node);
      const isCurrent = (peer: string) =>
        registered?.has(peer) && incarnations.get(peer) === viewOf(peer).incarnations.get(peer);
      const missing = nodes.filter((peer) => !isCurrent(peer));
      const hasLeader = leader !== undefined && leader === first?.leader;
      if (state === 'connected' && hasLeader && missing.length === 0) return [];
      return `membership of ${node} is ${state}, with leader ${leader}, and lacks [${missing.join(', ')}]`;
    });
  };
  const isAgreed = () => disagreements().length === 0;
  return cluster.time.until(isAgreed, agreementMsMax, 200).then(() => [], disagreements);
}
