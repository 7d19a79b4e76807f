import { headroomBytesOf } from '../tables/disk-reserve.ts';
import type { FileSystemSpace } from '../tables/file-access.ts';

const mebibyte = 1024 * 1024;

/**
 * Checks that a copy of a node's data fits beside the disk reserve. A copy that fails for lack of space has
 * filled the disk by then, and the running nodes on that disk have refused writes.
 *
 * @param reserveBytesMax limits the space that must stay free.
 * @returns a clause for an error message, or `undefined` if there is enough space.
 */
export function spaceShortage(
  space: FileSystemSpace,
  copyBytes: number,
  reserveBytesMax = Infinity,
): string | undefined {
  const { sizeBytes, freeBytes } = space;
  const neededBytes = copyBytes + Math.min(headroomBytesOf(space), reserveBytesMax);
  // Some network and FUSE file systems report no size.
  if (sizeBytes === 0 || neededBytes <= freeBytes) return undefined;
  const [needed, free] = [Math.ceil(neededBytes / mebibyte), Math.floor(freeBytes / mebibyte)];
  return `needs at least ${needed} MiB including the disk reserve, but ${free} MiB are free`;
}
