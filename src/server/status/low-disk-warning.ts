import type { NodeHealth } from '../../model/node-health.ts';

const freeShareMin = 0.15;
/** A large volume can be below the share and still be far from full. */
const ampleBytes = 16 * 2 ** 30;

/** A warning that a node's disk will soon be full; `undefined` if it has enough space. */
export function lowDiskWarning(node: string, disk: NodeHealth['disk']): string | undefined {
  if (disk === undefined) return undefined;
  const { freeBytes, sizeBytes } = disk;
  if (freeBytes >= Math.min(freeShareMin * sizeBytes, ampleBytes)) return undefined;
  const percent = Math.floor((100 * freeBytes) / sizeBytes);
  return `the disk of ${node} has ${percent}% free space: expand it, or delete keys and run \`quorate compact\``;
}
