import { existsSync } from 'node:fs';
import type { NodeAddress } from '../../model/node-address.ts';
import { hasStoredAddress } from '../../server/node/nodes-on-disk.ts';
import { readReplicas } from './readers.ts';
import { replicasFile } from './target.ts';

/**
 * The nodes of `./replicas.txt`, for a node that was started without a file. A node that joins, or has
 * joined, takes its ring from the cluster: the file may have been extended since the cluster was founded.
 */
export function defaultReplicas(
  { name, join }: { readonly name: string; readonly join: string | undefined },
  directory: string | undefined,
): readonly NodeAddress[] {
  if (join !== undefined || !existsSync(replicasFile)) return [];
  if (directory !== undefined && hasStoredAddress(directory, name)) return [];
  const replicas = readReplicas(replicasFile);
  return replicas.some((replica) => replica.name === name) ? replicas : [];
}
