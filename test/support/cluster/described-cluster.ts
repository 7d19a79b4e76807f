import type { DescribedCluster, DescribedNode } from '../../../src/wire/cluster-proto.ts';

/** Builds the cluster description of a ready in-memory node, with overrides. */
export function describedCluster(
  known: Pick<DescribedCluster, 'node' | 'nodes'> & Partial<DescribedCluster>,
): DescribedCluster {
  return {
    serverId: 1,
    nodeCount: known.nodes.length,
    clusterName: 'quorate',
    clusterId: '',
    status: 'ready',
    ringEpoch: 1,
    partitioner: 'byte-ordered',
    replicationFactor: 3,
    mode: 'BOTH',
    membership: 'static',
    membershipState: 'static',
    leader: '',
    standby: '',
    storage: 'memory',
    clock: 'agrees',
    entries: 0,
    rebuild: undefined,
    damagedKeys: 0,
    lastScrubTimeMs: undefined,
    lastComparisonTimeMs: undefined,
    tokenRanges: [],
    warnings: [],
    warningKinds: [],
    ringChange: undefined,
    ...known,
  };
}

/** Builds the description of a healthy node, with overrides. */
export function describedNode(
  known: Pick<DescribedNode, 'name'> & Partial<DescribedNode>,
): DescribedNode {
  return {
    host: known.name,
    port: 1,
    incarnation: '',
    liveness: 'up',
    registered: undefined,
    servesReads: true,
    takesWrites: true,
    tokensOwned: 64,
    entries: 0,
    hintsWaiting: 0,
    missedWrites: 0,
    mayLack: 0,
    mayLackSinceMs: undefined,
    dirtyTokens: 0,
    roundTripMs: undefined,
    clockAheadMs: undefined,
    problem: '',
    ...known,
  };
}
