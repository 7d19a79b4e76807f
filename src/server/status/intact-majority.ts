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

export const salvageGuide = '"If most disks are lost" in docs/backup.md';
