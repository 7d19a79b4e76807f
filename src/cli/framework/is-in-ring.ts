import type { DescribedCluster } from '../../client/transport/responses.ts';

/** Whether a node replicates any token. An abort also ends a ring change, so only this shows its outcome. */
export function isInRing(node: string, { tokenRanges }: DescribedCluster): boolean {
  return tokenRanges.some(({ preferenceList }) => preferenceList.includes(node));
}
