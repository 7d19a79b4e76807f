/** Keeps two processes from installing or compiling in one checkout at the same time. */
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { root } from './process.js';

const lockPath = join(root, 'dist', '.lock');
/** A holder creates the lock and then writes its ID, so a new lock may still be empty. */
const writeMsMax = 2_000;

/** Runs `action` under the lock, taking over a lock left by a dead process. */
export async function withBuildLock(action) {
  mkdirSync(dirname(lockPath), { recursive: true });
  for (let attempt = 1; !tryLock(); attempt++) {
    // After a reboot or in a new container, the holder's ID may belong to an unrelated process.
    if (attempt === 2) {
      process.stderr.write(`Waiting for another build. If none is running, delete ${lockPath}\n`);
    }
    await sleep(100);
  }
  try {
    return await action();
  } finally {
    rmSync(lockPath, { force: true });
  }
}

function tryLock() {
  try {
    writeFileSync(lockPath, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code !== 'EEXIST') throw error;
    if (isStale()) rmSync(lockPath, { force: true });
    return false;
  }
}

function isStale() {
  try {
    const text = readFileSync(lockPath, 'utf8').trim();
    // `kill` would read an empty file as 0 and a negative number as a process group.
    if (!/^[1-9]\d*$/.test(text))
      return Math.abs(Date.now() - statSync(lockPath).mtimeMs) > writeMsMax;
    // Even this process's own ID may be a live holder: containers that share a checkout get the same IDs.
    process.kill(Number(text), 0);
    return false;
  } catch (error) {
    return !['EPERM', 'ENOENT'].includes(error.code);
  }
}
