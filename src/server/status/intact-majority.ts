/**
 * Recognizes the state in which the usual remedies fail. A rebuild copies from a majority of a key's
 * replicas and a ring change needs one too, so without it only a returning node or a salvage helps.
 */
import { requiredAcks } from '../../model/consistency-level.ts';
import type { ObservedCluster } from './observed-cluster.ts';

/** Whether some range has no majority of replicas that are up and not rebuilding. */
export function lacksIntactMajority({
  nodes,
  tokenRanges,
}: Pick<ObservedCluster, 'nodes' | 'tokenRanges'>): boolean {
  const intact = nodes.filter(({ liveness, servesReads }) => liveness === 'up' && servesReads);
  // During a ring change, the old replicas have every completed write.
  return tokenRanges.some(({ preferenceList: replicas }) => {
    const count = intact.filter(({ name }) => replicas.includes(name)).length;
    // One replica can always be rebuilt from all the others.
    return count < Math.min(requiredAcks('QUORUM', replicas.length), replicas.length - 1);
  });
}

/** Whether the nodes that still have their data files could rebuild a node that has lost its own. */
export function hasRebuildSources({ nodes, tokenRanges }: ObservedCluster, name: string): boolean {
  const held = tokenRanges.filter(({ preferenceList }) => preferenceList.includes(name));
  const sources = nodes.filter(({ health }) => health?.storageProblem !== 'replaced');
  return (
    held.every(({ preferenceList }) => preferenceList.length > 1) &&
    !lacksIntactMajority({ nodes: sources, tokenRanges: held })
  );
}

export const salvageGuide = '"If most disks are lost" in docs/operate/backup.md';
