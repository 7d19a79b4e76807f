import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeAddress } from '../../model/node-address.ts';
import { alternateZones } from '../../model/placement.ts';
import { ringOfOrigin } from '../../model/ring-origin.ts';
import { ringFileName } from '../storage/directory/files.ts';
import { DiskStateFile } from '../storage/state/disk-state-file.ts';
import { changedRing, ringFormat, type StoredRing } from '../storage/state/stored-ring.ts';
import type { FileAccess } from '../storage/tables/file-access.ts';
import { systemFileAccess } from '../storage/tables/system-file-access.ts';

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
    const ring = changedRing(storedRingIn(join(root, folder)));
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
  return changedRing(storedRingIn(directory))?.addresses.some(({ name }) => name === node) ?? false;
}

/** The ring file of a data directory that is not open; `undefined` if it is missing, corrupt or denied. */
export function storedRingIn(
  directory: string,
  files: FileAccess = systemFileAccess,
): StoredRing | undefined {
  const path = join(directory, ringFileName);
  return files.isDenied(path) ? undefined : DiskStateFile.salvage(files, ringFormat, path)?.state;
}
