import { chmodSync, statSync } from 'node:fs';

/** Restricts a file to its owner. @returns false if that failed, and every user can read it. */
export function makePrivate(path: string): boolean {
  let mode = 0;
  try {
    const stats = statSync(path);
    // A symbolic link may lead to a device that others use.
    if (stats.isFile() || stats.isDirectory()) mode = stats.mode;
    if ((mode & 0o077) !== 0) chmodSync(path, mode & 0o7700);
    return true;
  } catch {
    return (mode & 0o004) === 0;
  }
}
