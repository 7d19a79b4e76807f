import { closeSync, fstatSync, rmSync, statSync } from 'node:fs';
import { QuorateError } from '../../base/quorate-error.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { lockFile } from '../../runtime/kernel-lock.ts';

const pollMs = 20;
const waitMsMax = 30_000;

/**
 * Runs a read-modify-write of a file while no other command edits it. The lock is on a temporary
 * file beside it, because an edit replaces the file itself.
 */
export async function withEditLock<Result>(
  clock: Clock,
  path: string,
  edit: () => Result,
): Promise<Result> {
  const lockPath = `${path}.quorate-lock`;
  const deadlineMs = clock.monotonicMs() + waitMsMax;
  while (clock.monotonicMs() < deadlineMs) {
    let descriptor: number | undefined;
    try {
      descriptor = acquire(lockPath);
    } catch {
      // The directory may be missing or read-only. The edit creates it or reports the problem.
      return edit();
    }
    if (descriptor === undefined) {
      await sleep(clock, pollMs);
      continue;
    }
    try {
      return edit();
    } finally {
      rmSync(lockPath, { force: true });
      closeSync(descriptor);
    }
  }
  throw QuorateError.overloaded(
    { mayHaveApplied: false },
    `another command is still editing ${path}`,
  );
}

/** @returns the locked descriptor, or `undefined` if the caller must try again. */
function acquire(lockPath: string): number | undefined {
  const descriptor = lockFile(lockPath)?.descriptor;
  if (descriptor === undefined) return undefined;
  // The previous holder may have deleted the file after this process opened it.
  if (fstatSync(descriptor).ino === statSync(lockPath, { throwIfNoEntry: false })?.ino)
    return descriptor;
  closeSync(descriptor);
  return undefined;
}
