import {
  chmodSync,
  chownSync,
  existsSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../runtime/clock.ts';
import {
  type DirectoryIdentity,
  transactionsFormat,
} from '../storage/directory/directory-identity.ts';
import { DirectoryLock } from '../storage/directory/directory-lock.ts';
import { dataFileName, stateFileName } from '../storage/directory/files.ts';
import { type ProbeResult, probe } from '../storage/directory/probe.ts';
import { isAlive } from '../storage/directory/process-identity.ts';
import { later, stagingFolderName } from '../storage/directory/refusal.ts';
import { flushFolder, makeFolder } from '../storage/tables/system-file-access.ts';
import { migrationError, untrustedSource } from './migration-error.ts';

const originalsFolderName = 'format-1';
const reportFileName = 'migration-report.json';

/**
 * The files of one node during a migration. Everything stays inside the data directory, which may be
 * a mount point:
 *
 *     migrating/   the new files until they are installed; no node starts while this folder exists
 *     format-1/    the original files, once they have been replaced
 */
export class MigrationDirectory {
  readonly path: string;
  readonly stagingPath: string;
  readonly #originalsPath: string;
  readonly #lock: DirectoryLock;
  /** By file, because each probe starts a process. */
  readonly #findings = new Map<string, ProbeResult>();

  private constructor(path: string, lock: DirectoryLock) {
    this.path = path;
    this.stagingPath = join(path, stagingFolderName);
    this.#originalsPath = join(path, originalsFolderName);
    this.#lock = lock;
  }

  /** Resolves a node's directory, or a parent of several such as `.quorate`, to real paths. */
  static find(path: string): readonly string[] {
    if (!statSync(path, { throwIfNoEntry: false })?.isDirectory()) {
      throw migrationError(`${path} is not a directory`);
    }
    const hasData = (each: string) =>
      [dataFileName, stagingFolderName].some((name) => existsSync(join(each, name)));
    const children = () => readdirSync(path).map((name) => join(path, name));
    const found = hasData(path) ? [path] : children().filter(hasData);
    if (found.length > 0) return found.map((each) => realpathSync(each));
    throw migrationError(`${path} is not a data directory: it has no ${dataFileName}`);
  }

  static async lock(clock: Clock, path: string): Promise<MigrationDirectory> {
    checkStopped(path);
    const lock = await DirectoryLock.take(path, { clock }, 'quorate migrate');
    if (!(lock instanceof DirectoryLock)) throw inUse(path, lock);
    return new MigrationDirectory(path, lock);
  }

  /** The format 1 database, before or after it was moved. */
  get sourceFile(): string {
    return join(this.#hasMovedSource ? this.#originalsPath : this.path, dataFileName);
  }

  get isStaging(): boolean {
    return existsSync(this.stagingPath);
  }

  get #hasMovedSource(): boolean {
    return existsSync(join(this.#originalsPath, dataFileName));
  }

  /** Whether the database that a node would open is newer than format 1. */
  async isInstalled(clock: Clock): Promise<boolean> {
    const file = join(this.path, dataFileName);
    if (!existsSync(file)) return false;
    const { format } = await this.identify(clock, file);
    if (format > transactionsFormat) throw later(this.path);
    if (format === 1 && this.#hasMovedSource) {
      throw migrationError(
        `${this.#originalsPath} holds the originals of an earlier migration: move it elsewhere first`,
      );
    }
    return format > 1;
  }

  async identify(clock: Clock, file = this.sourceFile): Promise<DirectoryIdentity> {
    const finding = this.#findings.get(file) ?? (await probe(file, clock));
    this.#findings.set(file, finding);
    const { fault = 'has no identity', identity } = finding;
    if (identity === undefined) throw untrustedSource(this.path, `${dataFileName} ${fault}`);
    return identity;
  }

  /** Creates the staging folder, or empties it without letting a node start in between. */
  beginStaging(): void {
    makeFolder(this.stagingPath);
    for (const name of readdirSync(this.stagingPath)) {
      rmSync(join(this.stagingPath, name), { recursive: true });
    }
    flushFolder(this.path);
  }

  /**
   * Moves the originals aside and the staged files into their place. This is not atomic: the staging folder
   * stays and keeps nodes from starting, and an interrupted migration stages again from the originals. Call
   * {@link endStaging} only once every directory of the cluster is installed.
   */
  install(report: string): void {
    const mode = statSync(this.sourceFile).mode & 0o700;
    makeFolder(this.#originalsPath);
    this.#giveToOwner(this.#originalsPath);
    const reportPath = join(this.#originalsPath, reportFileName);
    writeFileSync(reportPath, report, { flush: true, mode });
    flushFolder(this.path);
    for (const name of [dataFileName, stateFileName]) {
      const [from, to] = [join(this.path, name), join(this.#originalsPath, name)];
      if (existsSync(from) && !existsSync(to)) renameSync(from, to);
    }
    flushFolder(this.#originalsPath);
    flushFolder(this.path);
    for (const name of readdirSync(this.stagingPath).filter((each) => each !== 'lock')) {
      const staged = join(this.stagingPath, name);
      chmodSync(staged, mode);
      this.#giveToOwner(staged);
      renameSync(staged, join(this.path, name));
    }
    for (const name of ['lock', 'lock/holder']) this.#giveToOwner(join(this.path, name));
    flushFolder(this.path);
  }

  /** Lets a node start on the directory. */
  endStaging(): void {
    rmSync(this.stagingPath, { recursive: true, force: true });
    flushFolder(this.path);
  }

  /** Frees the staged files after a failure, unless the directory is already half replaced. */
  abandonStaging(): void {
    if (!this.#hasMovedSource) this.endStaging();
  }

  unlock(): void {
    this.#lock.release();
  }

  /** After `sudo quorate migrate`, the node's own user must still be able to write its files. */
  #giveToOwner(path: string): void {
    if (process.getuid?.() !== 0) return;
    const { uid, gid } = statSync(this.sourceFile);
    chownSync(path, uid, gid);
  }
}

/** Rejects a directory held by the old release, whose locks are JSON files that DirectoryLock ignores. */
export function checkStopped(path: string): void {
  const folder = join(path, 'lock');
  if (!existsSync(folder)) return;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const text = entry.isFile() ? readFileSync(join(folder, entry.name), 'utf8') : '';
    const [, pid, start = ''] = /^\{"pid":(\d+),"start":"(.*)"\}$/.exec(text) ?? [];
    if (pid !== undefined && isAlive({ pid: Number(pid), start }))
      throw inUse(path, `process ${pid}`);
  }
}

function inUse(path: string, holder: string): Error {
  return migrationError(`${path} is in use by ${holder}: stop every node before migrating`);
}
