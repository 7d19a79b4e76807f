import { readdirSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, sleep } from '../../../runtime/clock.ts';
import { makeFolder } from './files.ts';
import { isAlive, ownRun, type ProcessRun } from './process-life.ts';

/** What this process holds: it tells its own locks from those of an earlier process with its id. */
const heldHere = new Set<string>();

/** A holder that was just told to end may need this long; a refusal has to come soon, though. */
const waitMs = 700;
const pollMs = 50;
/** Old numbers that are kept, see below. */
const keptNumbers = 8;
/** What a number says that a holder has left. */
const nobody = 'nobody';

/**
 * One process at a time on a data directory. Node has no file locks that end with their process,
 * so the holder writes down who it is, and whoever finds a holder that is gone takes over.
 *
 * Taking away a stale lock is where such locks break: between looking and removing, somebody else
 * may have taken it. Here nothing that counts is ever removed. The folder `lock` holds numbers, and
 * the highest one names the holder. To take over, a starter makes the next number, which fails if
 * that is there: of any number of starters one succeeds, and the others look again. A stop makes one
 * that names nobody. Only numbers far behind the highest are swept away, and a starter that slept
 * through all of those and made one of them again sees the higher ones and gives way.
 *
 * Each number is a symbolic link to nowhere, whose target is the name of the holder. It is there at
 * once and whole, and has its place in the directory entry and the inode: a node that was killed on a
 * full disk can start again.
 *
 * It does not see processes of other machines or of other containers that share the directory;
 * the links between the nodes refuse a second process of one name.
 */
export class DirectoryLock {
  readonly #folder: string;
  readonly #number: number;

  private constructor(folder: string, number: number) {
    this.#folder = folder;
    this.#number = number;
    heldHere.add(join(folder, String(number)));
  }

  /**
   * Takes the lock of a directory.
   *
   * @returns the lock, or the process that holds it and still did after a short wait.
   */
  static async take(
    directory: string,
    { clock }: { readonly clock: Clock },
  ): Promise<DirectoryLock | ProcessRun> {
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

  /** Lets the next process in. */
  release(): void {
    heldHere.delete(join(this.#folder, String(this.#number)));
    try {
      symlinkSync(nobody, join(this.#folder, String(this.#number + 1)));
    } catch {
      // It ends with this process then.
    }
  }
}

/** @returns the number that was taken, the holder, or `undefined` to look again. */
function tryToTake(folder: string): number | ProcessRun | undefined {
  const highest = highestIn(folder);
  const holder = highest === 0 ? undefined : readRun(join(folder, String(highest)));
  if (holder !== undefined && isHeld(holder, join(folder, String(highest)))) return holder;
  const own = join(folder, String(highest + 1));
  const { pid, start } = ownRun();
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

function isHeld(holder: ProcessRun, path: string): boolean {
  return holder.pid === process.pid ? heldHere.has(path) : isAlive(holder);
}

function highestIn(folder: string): number {
  return Math.max(0, ...readdirSync(folder).map(numberOf));
}

function numberOf(name: string): number {
  return /^\d+$/.test(name) ? Number(name) : 0;
}

/** Whom a number names; `undefined` for nobody. */
function readRun(path: string): ProcessRun | undefined {
  try {
    const [, pid, start = ''] = /^(\d+)\/(.*)$/.exec(readlinkSync(path)) ?? [];
    return pid === undefined ? undefined : { pid: Number(pid), start };
  } catch {
    return undefined;
  }
}

/** Removes numbers far behind the highest. */
function sweep(folder: string, highest: number): void {
  for (const name of readdirSync(folder)) {
    const number = numberOf(name);
    if (number > 0 && number <= highest - keptNumbers) rmSync(join(folder, name), { force: true });
  }
}
