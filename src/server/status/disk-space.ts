/** Describes the disk space of nodes. */
import type { NodeHealth } from '../../model/node-health.ts';
import type { ObservedNode } from './observed-cluster.ts';

const freeShareMin = 0.15;
/** A large volume can be below the share and still be far from full. */
const ampleBytes = 16 * 2 ** 30;
/** Every data file has a few free pages, which are not worth a compaction. */
const reportedBytesMin = 500_000;
/** A node with more free space than this has not raised its space alarm. */
const fullBytesMax = 128 * 2 ** 20;

/** A warning that a node's disk will soon be full; `undefined` if it has enough space. */
export function lowDiskWarning(node: string, disk: NodeHealth['disk']): string | undefined {
  if (disk === undefined) return undefined;
  const { freeBytes, isNearQuota, sizeBytes } = disk;
  const cleanup = 'delete keys and run `quorate compact`';
  if (isNearQuota) return `${node} is at its disk quota: raise the quota, or ${cleanup}`;
  if (freeBytes >= Math.min(freeShareMin * sizeBytes, ampleBytes)) return undefined;
  const percent = Math.floor((100 * freeBytes) / sizeBytes);
  return `the disk of ${node} has ${percent}% free space: expand it, or ${cleanup}`;
}

/** Whether a node rejects writes for lack of space. */
export function isFull({ liveness, servesReads, takesWrites, health }: ObservedNode): boolean {
  if (liveness !== 'up' || takesWrites || health?.storageProblem) return false;
  // A rebuilding node also rejects writes until it has confirmed the ring.
  return servesReads || health?.disk?.isNearQuota || (health?.disk?.freeBytes ?? 0) < fullBytesMax;
}

/** The line of `quorate status` about data files; empty if no node reports reclaimable space. */
export function spaceLines(nodes: readonly ObservedNode[]): readonly string[] {
  const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;
  const parts = nodes.flatMap(({ name, health: { disk } = {} }) =>
    disk?.reclaimableBytes === undefined || disk.reclaimableBytes < reportedBytesMin
      ? []
      : `${name} ${megabytes(disk.reclaimableBytes)} of ${megabytes(disk.dataBytes)}`,
  );
  return parts.length === 0 ? [] : [`reclaimable by quorate compact: ${parts.join(', ')}`];
}
