import { spawnSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { tryLock } from '../../../runtime/kernel-lock.ts';

const mainPath = fileURLToPath(new URL('./database-lock-main.js', import.meta.url));

/**
 * Whether a process of any release, in any container, has a database open. The caller must not have
 * it open, because the check drops this process's POSIX locks on LMDB's lock file.
 */
export function isDatabaseOpen(path: string): boolean {
  try {
    const descriptor = openSync(`${path}-lock`, 'r+');
    const outcome = tryLock(descriptor);
    closeSync(descriptor);
    if (outcome !== 'unsupported') return outcome === 'held';
  } catch {
    // The file is missing or not writable. Opening the database creates it or reports the problem.
    return false;
  }
  return spawnSync(process.execPath, [mainPath, path], { encoding: 'utf8' }).stdout === 'held';
}
