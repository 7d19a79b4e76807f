import type { ObservedCluster, ObservedNode } from './observed-cluster.ts';

/** The nodes that are being added and have not connected yet. They have no data to lose or rebuild. */
export function joiningNodes({
  nodes,
  tokenRanges,
}: Pick<ObservedCluster, 'nodes' | 'tokenRanges'>): readonly ObservedNode[] {
  return nodes.filter(
    ({ name, liveness }) =>
      liveness === 'unknown' &&
      !tokenRanges.some(({ preferenceList }) => preferenceList.includes(name)),
  );
}
