import {
  closeSync,
  fdatasyncSync,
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
import { dirname, join } from 'node:path';
import { type Clock, sleep } from '../../../runtime/clock.ts';
import { lockFile } from '../../../runtime/kernel-lock.ts';
import { isOutOfSpace } from '../../../runtime/out-of-space.ts';
import { makeFolder } from '../tables/system-file-access.ts';
import { isDatabaseOpen } from './database-lock.ts';
import { dataFileName } from './files.ts';
import { currentProcess, livenessOf, type ProcessIdentity } from './process-identity.ts';

/** Distinguishes this process's locks from those of an earlier process with the same pid. */
const heldHere = new Set<string>();

/** Long enough for a holder that is exiting, short enough to report a conflict promptly. */
const waitMs = 700;
const pollMs = 50;
const holderFileName = 'holder';
const retainedGenerations = 8;
/** The link target of a released lock. */
const noHolder = 'nobody';
/** Ends the description of a holder on a platform without kernel locks. */
const unenforcedSuffix = ' without a kernel lock';

/**
 * An exclusive lock on a data directory, in two parts.
 *
 * The first is the kernel's lock on `lock/holder`, which excludes processes in other containers too. That
 * file describes its holder. Some platforms lack this lock. A process in another container is then
 * detected by the lock that LMDB holds while the database is open.
 *
 * The second is a record of the holder's process identity, which works on every platform. The
 * `lock` folder holds numbered generations, and the highest names the holder. If that process is dead,
 * a contender creates the next generation exclusively: one succeeds and the others retry. Releasing
 * creates a generation without a holder. Only much older generations are deleted. A stalled contender
 * that recreates one of them sees the higher ones and backs off.
 *
 * Each generation is a dangling symbolic link whose target names the holder. Creating it is atomic
 * and needs no data block, so a node can restart on a full disk.
 *
 * Without /proc, a reused pid looks like a live holder. If `lock/holder` shows that this holder had
 * the kernel lock, then acquiring that lock proves that the holder is gone.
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
    const file = lockFile(path);
    if (file === undefined) return readFileSync(path, 'utf8') || 'another process';
    const { descriptor, isEnforced } = file;
    let outcome: number | string | undefined;
    try {
      const formerPid = isEnforced ? lastKernelLockPid(path) : undefined;
      while (outcome === undefined) outcome = takeGeneration(folder, formerPid);
    } finally {
      if (typeof outcome !== 'number') closeSync(descriptor);
    }
    if (typeof outcome === 'string') return outcome;
    const suffix = isEnforced ? '' : unenforcedSuffix;
    const description = `process ${process.pid} (${owner} on ${hostname()})${suffix}`;
    try {
      // Overwriting before truncating reuses the file's block on a full disk.
      ftruncateSync(descriptor, writeSync(descriptor, description));
      fdatasyncSync(descriptor);
    } catch {
      // The disk is full. Without the description, contenders rely on the generation.
    }
    return new DirectoryLock(folder, outcome, descriptor, description);
  }

  /**
   * Whether no other process has started to use the directory. Without a kernel lock, one in another
   * container can do so while the database is closed. The caller must have closed the database.
   */
  isExclusive(): boolean {
    return !hasOpenDatabase(this.#folder) && highestIn(this.#folder) === this.#generation;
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
      if (!isOutOfSpace(error)) throw error;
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

/** The pid in the holder file, if that process had the kernel lock. */
function lastKernelLockPid(path: string): number | undefined {
  const description = readFileSync(path, 'utf8');
  const [, pid] = /^process (\d+) /.exec(description) ?? [];
  return pid === undefined || description.endsWith(unenforcedSuffix) ? undefined : Number(pid);
}

/**
 * @param formerPid a process that is known to have lost the kernel lock.
 * @returns the acquired generation, the live holder, or `undefined` after losing a race.
 */
function takeGeneration(
  folder: string,
  formerPid: number | undefined,
): number | string | undefined {
  const highest = highestIn(folder);
  const holder = describeLiveHolder(join(folder, String(highest)), formerPid);
  if (holder !== undefined) return holder;
  if (hasOpenDatabase(folder)) return 'a process in another container';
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

function describeLiveHolder(path: string, formerPid: number | undefined): string | undefined {
  const holder = readHolder(path);
  if (holder === undefined) return undefined;
  const name = `process ${holder.pid}`;
  if (holder.pid === process.pid) return heldHere.has(path) ? name : undefined;
  const liveness = livenessOf(holder);
  if (liveness === 'alive') return name;
  if (liveness === 'dead' || holder.pid === formerPid) return undefined;
  return `${name} (if that is not a Quorate process, delete ${dirname(path)})`;
}

function hasOpenDatabase(folder: string): boolean {
  return isDatabaseOpen(join(folder, '..', dataFileName));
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
