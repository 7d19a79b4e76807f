/**
 * Keeps enough space for deletes, reads and tombstone GC when a disk fills up.
 *
 * Refusing puts only once the disk is full would be too late: a copy-on-write database needs new
 * pages even to delete. The reserve, an eighth of the file system and at most 64 MiB, is
 * preallocated at the end of the data file, where no other process can take it.
 *
 * A disk quota may be invisible until a write fails. For that case, {@link Ballast} keeps a
 * separate filler file and deletes it on such a failure. The freed space is then the reserve.
 *
 * A QUORUM read, a Paxos round or a GC round may have to copy a value from another replica to this
 * one before it can complete. Invariant: such copies may use only half of the reserve; the rest is
 * for deletes. See docs/adr/0026-disk-reserve.md.
 */

import { reached } from '../../../base/rare-paths.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';
import { isOutOfSpace } from '../../../runtime/out-of-space.ts';
import type { Ballast, QuotaSpace } from './ballast.ts';
import type { FileAccess, FileSystemSpace } from './file-access.ts';

/** Page usage of a database file. */
export interface PageUsage {
  /** Offset of the end of the last page that the database has allocated. */
  readonly allocatedBytes: number;
  /** Size of the allocated pages that hold no data and can be reused. */
  readonly reusableBytes: number;
}

/** Tells a node when to refuse new values. */
export interface SpaceAlarm {
  /** Whether only the reserve is left. */
  readonly isRaised: boolean;
  /** Available space beyond the half of the reserve that only deletes may use. */
  readonly spareBytes: number;
  onChange(listener: () => void): void;
}

interface ReserveComponents {
  readonly clock: Clock;
  readonly files: FileAccess;
  readonly ballast?: Ballast;
}

const mebibyte = 1024 * 1024;
const reserveBytesMax = 64 * mebibyte;
/** With more free space than this, preallocation would only add I/O. */
const preallocateBelowBytes = 4_096 * mebibyte;
/**
 * Headroom for checkpoints, which write journaled changes to the data file. One starts after 8,192
 * changes, and grows the file by 32 MiB if each change copies a 4 KiB page. This allows for three.
 */
const checkpointBytes = 96 * mebibyte;
const checkIntervalMs = 1_000;
/** The alarm is raised and cleared when the available space passes these multiples of the reserve. */
const raiseFactor = 1.25;
const clearFactor = 1.5;

function reserveBytesOf({ sizeBytes, blockBytes }: FileSystemSpace): number {
  return Math.min(reserveBytesMax, Math.floor(sizeBytes / blockBytes / 8) * blockBytes);
}

/** The free space with which no node on this file system refuses new values. */
export function headroomBytesOf(space: FileSystemSpace): number {
  return reserveBytesOf(space) * clearFactor;
}

/**
 * Maintains the reserve, and raises an alarm when little more than the reserve is available. The
 * alarm clears when deletes have freed pages in the file, or when the file system has space again.
 */
export class DiskReserve implements SpaceAlarm {
  readonly #clock: Clock;
  readonly #files: FileAccess;
  readonly #ballast: Ballast | undefined;
  readonly #path: string;
  readonly #usage: () => PageUsage;
  readonly #listeners: (() => void)[] = [];
  #timer: Timer | undefined;
  #isRaised = false;
  #spareBytes = 0;
  #reusableBytes = 0;
  #isNearlyFull = false;

  constructor({ clock, files, ballast }: ReserveComponents, path: string, usage: () => PageUsage) {
    this.#clock = clock;
    this.#files = files;
    this.#ballast = ballast;
    this.#path = path;
    this.#usage = usage;
  }

  get isRaised(): boolean {
    return this.#isRaised;
  }

  get spareBytes(): number {
    return this.#spareBytes;
  }

  /** Size of the data file's free pages. */
  get reusableBytes(): number {
    return this.#reusableBytes;
  }

  /**
   * The space that a nearly exhausted disk quota leaves; otherwise `undefined`. Test writes measure
   * it when the ballast is deleted and then every ten seconds, until they find ample room.
   */
  get quota(): QuotaSpace | undefined {
    return this.#ballast?.quota;
  }

  /** Whether the next checkpoint might need the reserve. If so, commits bypass the journal. */
  get isNearlyFull(): boolean {
    return this.#isNearlyFull;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Replenishes the reserve and updates the alarm, now and then every second until {@link stop}. */
  check(): void {
    this.stop();
    this.#timer = this.#clock.schedule(checkIntervalMs, () => this.check());
    const wasRaised = this.#isRaised;
    try {
      this.#measure();
    } catch {
      // Another process took the space first, or the disk is failing. The next commit reports either case.
    }
    if (this.#isRaised && !wasRaised) reached('storage: reserve alarm is raised');
    if (this.#isRaised !== wasRaised) for (const listener of this.#listeners) listener();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #measure(): void {
    const space = this.#files.space(this.#path);
    const { sizeBytes, freeBytes } = space;
    const { allocatedBytes, reusableBytes } = this.#usage();
    this.#reusableBytes = reusableBytes;
    // Grows the filler file by one step if necessary, or measures a known quota again.
    this.#allocate(() => this.#ballast?.maintain(allocatedBytes, freeBytes));
    const { quota } = this;
    const reserveBytes = quota?.reserveBytes ?? reserveBytesOf(space);
    const preallocatedBytes = Math.max(0, this.#files.size(this.#path) - allocatedBytes);
    const growthBytes = Math.min(freeBytes, quota?.freeBytes ?? freeBytes) + preallocatedBytes;
    // Reusable pages do not count here: they may be too fragmented for large values.
    this.#isNearlyFull = sizeBytes > 0 && growthBytes < reserveBytes + checkpointBytes;
    this.#isRaised =
      growthBytes + reusableBytes < reserveBytes * (this.#isRaised ? clearFactor : raiseFactor);
    this.#spareBytes = Math.max(0, growthBytes + reusableBytes - reserveBytes / 2);
    const missingBytes = Math.min(reserveBytes - preallocatedBytes, freeBytes);
    if (quota === undefined && missingBytes > 0 && freeBytes < preallocateBelowBytes) {
      // An append cannot overwrite the pages of a concurrent commit.
      this.#allocate(() => this.#files.extend(this.#path, missingBytes));
    }
  }

  /** Runs `write`. Running out of supposedly free space reveals a quota, so delete the ballast. */
  #allocate(write: () => void): void {
    try {
      write();
    } catch (error: unknown) {
      if (!isOutOfSpace(error)) throw error;
      this.#ballast?.release();
    }
  }
}
