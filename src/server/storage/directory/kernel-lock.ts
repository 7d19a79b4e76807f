/**
 * Exclusive file locks that the kernel holds, and therefore enforces across containers. A lock ends
 * when its descriptor is closed or its process exits.
 *
 * The native module has no build for some platforms, such as musl. There every lock is granted, and
 * only the process check of DirectoryLock remains.
 */
import {
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  openSync,
  statSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';

/** Locks a file, creating it if necessary. @returns its descriptor, or `undefined` if it is locked. */
export function lockFile(path: string): number | undefined {
  const descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW);
  // An operator may create the file as root, while the node runs as a service user.
  if (process.getuid?.() === 0) inheritOwner(descriptor, dirname(path));
  if (tryLock(descriptor)) return descriptor;
  closeSync(descriptor);
  return undefined;
}

/** Whether another process has locked any part of a file. Drops this process's POSIX locks on it. */
export function isFileLocked(path: string): boolean {
  if (!existsSync(path)) return false;
  try {
    const descriptor = openSync(path, 'r+');
    const isFree = tryLock(descriptor);
    closeSync(descriptor);
    return !isFree;
  } catch {
    // Opening the database reports a file that this user cannot write.
    return false;
  }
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

function tryLock(descriptor: number): boolean {
  try {
    const locks: { tryLock(descriptor: number): boolean } = createRequire(import.meta.url)(
      'fs-native-extensions',
    );
    return locks.tryLock(descriptor);
  } catch (error: unknown) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (unsupported.includes(code)) return true;
    throw error;
  }
}

/** The errors of a platform without the module, and of a file system without locks. */
const unsupported = ['ADDON_NOT_FOUND', 'CANNOT_LOAD', 'EINVAL', 'ENOLCK', 'ENOSYS', 'ENOTSUP'];
