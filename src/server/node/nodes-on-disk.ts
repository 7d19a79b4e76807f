import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeAddress } from '../../model/node-address.ts';
import { alternateZones } from '../../model/placement.ts';
import { ringOfOrigin } from '../../model/ring-origin.ts';
import { ringFileName } from '../storage/directory/files.ts';
import { DiskStateFile } from '../storage/state/disk-state-file.ts';
import { ringFormat } from '../storage/state/stored-ring.ts';
import { systemFileAccess as files } from '../storage/tables/system-file-access.ts';

/**
 * Returns the members of a local cluster according to the newest stored ring. The replicas file
 * lists only the founding nodes, and nodes may have joined or left since.
 *
 * @param root the directory with one subdirectory per node.
 */
export function nodesOnDisk(
  root: string,
  replicas: readonly NodeAddress[],
): readonly NodeAddress[] {
  const names = replicas.map(({ name }) => name);
  const folders = existsSync(root) ? readdirSync(root) : [];
  const rings = folders.flatMap((folder) => {
    const ring = DiskStateFile.salvage(files, ringFormat, join(root, folder, ringFileName))?.state
      .ring;
    const first = ring && ringOfOrigin(ring.origin);
    return first && first.nodes.join() === alternateZones(names, first.zones).join() ? [ring] : [];
  });
  const [newest] = rings.sort((left, right) => right.epoch - left.epoch);
  if (newest === undefined) return replicas;
  const known = [...replicas, ...newest.addresses];
  return newest.nodes.flatMap((node) => known.find(({ name }) => name === node) ?? []);
}

/** Whether a node's data directory records its address, as it does after the node has joined. */
export function hasStoredAddress(directory: string, node: string): boolean {
  const ring = DiskStateFile.salvage(files, ringFormat, join(directory, ringFileName))?.state.ring;
  return ring?.addresses.some(({ name }) => name === node) ?? false;
}
