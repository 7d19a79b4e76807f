import type { FileSystemSpace } from '../tables/file-access.ts';

const mebibyte = 1024 * 1024;

/**
 * Checks that a copy of a node's data fits before it is written. A copy that fails for lack of space has
 * filled the disk by then, and running nodes on that disk have refused writes.
 *
 * @returns a clause for an error message, or `undefined` if there is enough space.
 */
export function spaceShortage(
  { sizeBytes, freeBytes }: FileSystemSpace,
  neededBytes: number,
): string | undefined {
  // Some network and FUSE file systems report no size.
  if (sizeBytes === 0 || neededBytes <= freeBytes) return undefined;
  const [needed, free] = [Math.ceil(neededBytes / mebibyte), Math.floor(freeBytes / mebibyte)];
  return `needs at least ${needed} MiB of disk space, but ${free} MiB are free`;
}
