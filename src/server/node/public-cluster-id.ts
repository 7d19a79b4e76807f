import { createHash } from 'node:crypto';
import { lineageOf } from '../protocol/cluster-lineage.ts';

/**
 * Returns the ID that clients pin, or an empty string before the node has joined a cluster. It is
 * a hash because peers use the internal ID to recognize each other.
 */
export function publicClusterId(clusterId: string): string {
  if (clusterId === '') return '';
  return createHash('sha256').update(lineageOf(clusterId)).digest('hex').slice(0, 16);
}
