import {
  closeSync,
  ftruncateSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { type Clock, sleep } from '../../../runtime/clock.ts';
import { makeFolder } from '../tables/system-file-access.ts';
import { dataFileName } from './files.ts';
import { isFileLocked, lockFile } from './kernel-lock.ts';
import { currentProcess, isAlive, type ProcessIdentity } from './process-identity.ts';

/** Distinguishes this process's locks from those of an earlier process with the same pid. */
const heldHere = new Set<string>();

/** Long enough for a holder that is exiting, short enough to report a conflict promptly. */
const waitMs = 700;
const pollMs = 50;
const holderFileName = 'holder';
const retainedGenerations = 8;
/** The link target of a released lock. */
const noHolder = 'nobody';

/**
 * An exclusive lock on a data directory, in two parts.
 *
 * The kernel's lock on `lock/holder` excludes processes in other containers too. That file describes
 * its holder for error messages. Releases up to 0.2.0 do not take this lock, but LMDB locks a file
 * for as long as they have the database open.
 *
 * Those releases record their process identity instead, and so must this one to exclude them. The
 * `lock` folder holds numbered generations, and the highest names the holder. If that process is dead,
 * a contender creates the next generation exclusively: one succeeds and the others retry. Releasing
 * creates a generation without a holder. Only much older generations are deleted. A stalled contender
 * that recreates one of them sees the higher ones and backs off.
 *
 * Each generation is a dangling symbolic link whose target names the holder. Creating it is atomic
 * and needs no data block, so a node can restart on a full disk.
 */
export class DirectoryLock {
  readonly #folder: string;
  readonly #generation: number;
  readonly #descriptor: number;
  readonly #description: string;

  private constructor(folder: string, generation: number, descriptor: number, description: string) {
    this.#description = description;
    this.#folder = folder;
    this.#generation = generation;
    this.#descriptor = descriptor;
    heldHere.add(join(folder, String(generation)));
  }

  /**
   * @param owner describes the caller to contenders, such as `node replica0`.
   * @returns the lock, or a description of its holder if it is still held after a short wait.
   */
  static async take(
    directory: string,
    { clock }: { readonly clock: Clock },
    owner: string,
  ): Promise<DirectoryLock | string> {
    const folder = join(realpathSync(directory), 'lock');
    makeFolder(folder);
    const untilMs = clock.monotonicMs() + waitMs;
    for (;;) {
      const outcome = DirectoryLock.#tryToTake(folder, owner);
      if (outcome instanceof DirectoryLock || clock.monotonicMs() >= untilMs) return outcome;
      await sleep(clock, pollMs);
    }
  }

  static #tryToTake(folder: string, owner: string): DirectoryLock | string {
    const path = join(folder, holderFileName);
    const descriptor = lockFile(path);
    if (descriptor === undefined) return readFileSync(path, 'utf8') || 'another process';
    let outcome: number | string | undefined;
    try {
      while (outcome === undefined) outcome = takeGeneration(folder);
    } finally {
      if (typeof outcome !== 'number') closeSync(descriptor);
    }
    if (typeof outcome === 'string') return outcome;
    const description = `process ${process.pid} (${owner} on ${hostname()})`;
    try {
      ftruncateSync(descriptor);
      writeSync(descriptor, description);
    } catch {
      // The disk is full, and the description is only for messages.
    }
    return new DirectoryLock(folder, outcome, descriptor, description);
  }

  /** Writes the holder's description again and fsyncs it. */
  async rewrite(): Promise<void> {
    // A separate descriptor stays valid if the lock is released meanwhile.
    const file = await open(join(this.#folder, holderFileName), 'r+');
    try {
      await file.write(this.#description, 0);
      await file.datasync();
    } catch (error: unknown) {
      // A full disk is reported by the reserve.
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'ENOSPC' && code !== 'EDQUOT') throw error;
    } finally {
      await file.close();
    }
  }

  release(): void {
    if (!heldHere.delete(join(this.#folder, String(this.#generation)))) return;
    try {
      symlinkSync(noHolder, join(this.#folder, String(this.#generation + 1)));
    } catch {
      // The generation is then released when this process exits.
    }
    closeSync(this.#descriptor);
  }
}

/** @returns the acquired generation, the live holder, or `undefined` after losing a race. */
function takeGeneration(folder: string): number | string | undefined {
  const highest = highestIn(folder);
  const holder = highest === 0 ? undefined : readHolder(join(folder, String(highest)));
  if (holder !== undefined && isHeld(holder, join(folder, String(highest))))
    return `process ${holder.pid}`;
  if (isFileLocked(join(folder, '..', `${dataFileName}-lock`)))
    return 'a process in another container';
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
