/**
 * Exclusive file locks that the kernel holds, and therefore enforces across containers. A lock ends
 * when its descriptor is closed or its process exits.
 *
 * The native module has no build for some platforms, such as musl.
 */
import { closeSync, constants, fchmodSync, fchownSync, openSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { nativeFiles } from './native-files.ts';

export interface LockedFile {
  readonly descriptor: number;
  /** False on a platform without kernel locks, where the file is merely open. */
  readonly isEnforced: boolean;
}

/** Locks a file, creating it if necessary. @returns `undefined` if it is already locked. */
export function lockFile(path: string): LockedFile | undefined {
  const descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW);
  // An operator may create the file as root, while the node runs as a service user.
  if (process.getuid?.() === 0) inheritOwner(descriptor, dirname(path));
  const outcome = tryLock(descriptor);
  if (outcome !== 'held') return { descriptor, isEnforced: outcome === 'acquired' };
  closeSync(descriptor);
  return undefined;
}

function inheritOwner(descriptor: number, folder: string): void {
  const { uid, gid, mode } = statSync(folder);
  try {
    fchmodSync(descriptor, mode & 0o666);
    fchownSync(descriptor, uid, gid);
  } catch {
    // Root may lack this right in a container or on a network file system.
  }
}

/** Locks an open file, unless another descriptor holds a lock on any part of it. */
export function tryLock(descriptor: number): 'acquired' | 'held' | 'unsupported' {
  try {
    return nativeFiles().tryLock(descriptor) ? 'acquired' : 'held';
  } catch (error: unknown) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (unsupported.includes(code)) return 'unsupported';
    throw error;
  }
}

/** The errors of a platform without the module, and of a file system without locks. */
const unsupported = ['EINVAL', 'ENOLCK', 'ENOSYS', 'ENOTSUP'];
