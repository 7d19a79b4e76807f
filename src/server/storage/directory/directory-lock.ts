import { readdirSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, sleep } from '../../../runtime/clock.ts';
import { makeFolder } from '../tables/system-file-access.ts';
import { currentProcess, isAlive, type ProcessIdentity } from './process-identity.ts';

/** Distinguishes this process's locks from those of an earlier process with the same pid. */
const heldHere = new Set<string>();

/** Long enough for a holder that is exiting, short enough to report a conflict promptly. */
const waitMs = 700;
const pollMs = 50;
const retainedGenerations = 8;
/** The link target of a released lock. */
const nobody = 'nobody';

/**
 * An exclusive lock on a data directory. Node has no `flock`, so the holder records its process
 * identity, and a contender takes over if that process is dead.
 *
 * Deleting a stale lock would race with another contender acquiring it, so the current lock is
 * never deleted. Instead the `lock` folder holds numbered generations, and the highest names the
 * holder. A contender creates the next generation exclusively: one succeeds and the others retry.
 * Releasing creates a generation without a holder. Only much older generations are deleted. A
 * stalled contender that recreates one of them sees the higher ones and backs off.
 *
 * Each generation is a dangling symbolic link whose target names the holder. Creating it is atomic
 * and needs no data block, so a node can restart on a full disk.
 *
 * The lock cannot see processes on other machines or in other containers. Peers cover that case by
 * rejecting a second process with the same node name.
 */
export class DirectoryLock {
  readonly #folder: string;
  readonly #generation: number;

  private constructor(folder: string, number: number) {
    this.#folder = folder;
    this.#generation = number;
    heldHere.add(join(folder, String(number)));
  }

  /** @returns the lock, or its holder if it is still held after a short wait. */
  static async take(
    directory: string,
    { clock }: { readonly clock: Clock },
  ): Promise<DirectoryLock | ProcessIdentity> {
    const folder = join(realpathSync(directory), 'lock');
    makeFolder(folder);
    const untilMs = clock.monotonicMs() + waitMs;
    for (;;) {
      const outcome = tryToTake(folder);
      if (typeof outcome === 'number') return new DirectoryLock(folder, outcome);
      if (outcome === undefined) continue;
      if (clock.monotonicMs() >= untilMs) return outcome;
      await sleep(clock, pollMs);
    }
  }

  release(): void {
    heldHere.delete(join(this.#folder, String(this.#generation)));
    try {
      symlinkSync(nobody, join(this.#folder, String(this.#generation + 1)));
    } catch {
      // The lock is then released when this process exits.
    }
  }
}

/** @returns the acquired generation, the live holder, or `undefined` after losing a race. */
function tryToTake(folder: string): number | ProcessIdentity | undefined {
  const highest = highestIn(folder);
  const holder = highest === 0 ? undefined : readHolder(join(folder, String(highest)));
  if (holder !== undefined && isHeld(holder, join(folder, String(highest)))) return holder;
  const own = join(folder, String(highest + 1));
  const { pid, start } = currentProcess();
  try {
    symlinkSync(`${pid}/${start}`, own);
  } catch (error: unknown) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return undefined;
    throw error;
  }
  if (highestIn(folder) > highest + 1) {
    rmSync(own, { force: true });
    return undefined;
  }
  sweep(folder, highest + 1);
  return highest + 1;
}

function isHeld(holder: ProcessIdentity, path: string): boolean {
  return holder.pid === process.pid ? heldHere.has(path) : isAlive(holder);
}

function highestIn(folder: string): number {
  return Math.max(0, ...readdirSync(folder).map(generationOf));
}

function generationOf(name: string): number {
  return /^\d+$/.test(name) ? Number(name) : 0;
}

/** The holder that a generation names, if any. */
function readHolder(path: string): ProcessIdentity | undefined {
  try {
    const [, pid, start = ''] = /^(\d+)\/(.*)$/.exec(readlinkSync(path)) ?? [];
    return pid === undefined ? undefined : { pid: Number(pid), start };
  } catch {
    return undefined;
  }
}

/** Deletes old generations. */
function sweep(folder: string, highest: number): void {
  for (const name of readdirSync(folder)) {
    const number = generationOf(name);
    if (number > 0 && number <= highest - retainedGenerations)
      rmSync(join(folder, name), { force: true });
  }
}
