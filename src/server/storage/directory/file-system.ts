import type { Clock } from '../../../runtime/clock.ts';
import type { Random } from '../../../runtime/random.ts';
import type { DiskReserve } from '../tables/disk-reserve.ts';
import type { FileAccess } from '../tables/file-access.ts';
import { LmdbTables } from '../tables/lmdb-tables.ts';
import { systemFileAccess } from '../tables/system-file-access.ts';
import type { Tables } from '../tables/tables.ts';
import { DirectoryLock } from './directory-lock.ts';
import { type ProbeResult, probe } from './probe.ts';
import { readAhead } from './read-ahead.ts';
import { inUse } from './refusal.ts';

/** Everything that a data directory needs from the operating system and from LMDB. */
export interface FileSystem extends FileAccess {
  /** The size of new journals, if not the default. A small journal wraps around sooner. */
  readonly journalBytes?: number;
  /** Opens or creates a database. Probe an existing file first. */
  openDatabase(components: { readonly clock: Clock }, path: string): Database;
  /** Checks a database and reads its identity, without changing the file. */
  probe(path: string, clock: Clock): Promise<ProbeResult>;
  /** @throws QuorateError CONFIGURATION if another process holds the directory. */
  lock(
    directory: string,
    components: Omit<DiskComponents, 'files'>,
    owner: string,
  ): Promise<HeldLock>;
  /** Loads a file into the page cache. */
  readAhead(path: string, signal: AbortSignal): Promise<unknown>;
}

/** Tables in one file; see {@link LmdbTables}. */
export interface Database extends Tables {
  keepReserve(): DiskReserve;
  /** The size of the file that {@link copyTo} would write now. */
  readonly copyBytes: number;
  copyTo(path: string): Promise<void>;
}

export interface HeldLock {
  /** Rewrites the lock file and fsyncs it, to test the disk without touching data. */
  rewrite(): Promise<void>;
  release(): void;
}

export interface DiskComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly files: FileSystem;
}

/** The operating system's files, with LMDB as the database. */
export const systemFileSystem: FileSystem = {
  ...systemFileAccess,
  openDatabase: (components, path) => new LmdbTables(components, path),
  probe,
  async lock(directory, components, owner) {
    const lock = await DirectoryLock.take(directory, components, owner);
    if (!(lock instanceof DirectoryLock)) throw inUse(directory, lock);
    return lock;
  },
  readAhead,
};
