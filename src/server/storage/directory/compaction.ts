/**
 * Offline compaction: rewrites the data file of a stopped node without its free pages.
 *
 * The copy has the same rows as the original, so the journal and the state files stay valid. It replaces the
 * original in one rename. If the copy was made on another file system, that rename installs a symbolic link to it,
 * which frees the space needed to copy it back. `data.mdb` therefore names a complete database at every moment.
 */
import {
  chmodSync,
  chownSync,
  copyFileSync,
  lstatSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { keyAfter } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { everything } from '../../../model/key-range.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Random } from '../../../runtime/random.ts';
import { LmdbTables } from '../tables/lmdb-tables.ts';
import { flushFolder as fsyncPath, systemFileAccess } from '../tables/system-file-access.ts';
import { collectRange, type Tables, tableNames } from '../tables/tables.ts';
import { dataFormat, transactionsFormat } from './directory-identity.ts';
import { DirectoryLock } from './directory-lock.ts';
import { dataFileName } from './files.ts';
import { probe } from './probe.ts';
import * as refusal from './refusal.ts';
import { spaceShortage } from './space-shortage.ts';

interface Components {
  readonly clock: Clock;
  readonly random: Random;
}

interface CompactionOptions {
  /** Absolute path of the directory for the copy; the data directory by default. */
  readonly tempDirectory?: string | undefined;
  readonly onProgress: (rowsCopied: number, rowsTotal: number) => void;
}

const emptyDatabaseBytesMax = 1024 * 1024;
const batch = { limit: 10_000, bytesMax: 4 * 1024 * 1024 };

/**
 * Compacts a data directory and returns the size of its data file before and after.
 *
 * @throws QuorateError CONFIGURATION if the node is running, the data is corrupt, or the copy cannot be written.
 */
export async function compactDirectory(
  components: Components,
  directory: string,
  options: CompactionOptions,
): Promise<{ readonly bytesBefore: number; readonly bytesAfter: number }> {
  if (systemFileAccess.size(join(directory, dataFileName)) === 0)
    throw cannotCompact(
      directory,
      `it has no ${dataFileName}. Name the data directory of one node`,
    );
  const lock = await DirectoryLock.take(directory, components, 'quorate compact');
  if (!(lock instanceof DirectoryLock))
    throw cannotCompact(directory, `${lock} is using it. Stop the node first`);
  try {
    const path = join(directory, dataFileName);
    const { fault, identity } = await probe(path, components.clock);
    if (identity === undefined)
      throw refusal.corrupt(directory, `${dataFileName} ${fault ?? 'has no identity'}`);
    if (identity.format !== dataFormat && identity.format !== transactionsFormat)
      throw cannotCompact(
        directory,
        `it has data format ${identity.format}, and this version compacts formats ${dataFormat} and ${transactionsFormat}`,
      );
    const bytesBefore = statSync(path).size;
    await rewrite({ ...components, lock }, path, `${identity.dataId}.compacted`, options);
    return { bytesBefore, bytesAfter: statSync(path).size };
  } catch (error: unknown) {
    if (error instanceof QuorateError || !(error instanceof Error)) throw error;
    throw cannotCompact(
      directory,
      `${error.message}. No data was lost. If space is short, pass --temp-dir with a directory on another disk`,
    );
  } finally {
    lock.release();
  }
}

async function rewrite(
  components: Components & { readonly lock: DirectoryLock },
  path: string,
  copyName: string,
  { tempDirectory, onProgress }: CompactionOptions,
): Promise<void> {
  const target = realpathSync(path);
  const requireExclusive = (draft: string): void => {
    if (components.lock.isExclusive()) return;
    rmSync(draft);
    throw cannotCompact(
      dirname(path),
      'another process started to use it. Stop the node and run the command again',
    );
  };
  // A link to the copy is left by an interrupted run. Any other link is the operator's, and is kept.
  if (lstatSync(path).isSymbolicLink() && target.endsWith(copyName))
    return copyBack(target, lastLink(path), requireExclusive);
  const copy = join(tempDirectory ?? dirname(target), copyName);
  await writeCopy(components, path, copy, onProgress);
  setOwner(copy, statSync(target));
  requireExclusive(copy);
  if (tempDirectory === undefined) return replace(copy, target);
  fsyncPath(tempDirectory);
  const link = `${target}.new`;
  rmSync(link, { force: true });
  symlinkSync(copy, link);
  replace(link, target);
  copyBack(copy, target, requireExclusive);
}

async function writeCopy(
  components: Components,
  from: string,
  to: string,
  onProgress: CompactionOptions['onProgress'],
): Promise<void> {
  const source = new LmdbTables(components, from);
  try {
    // An interrupted run may have left a copy.
    rmSync(to, { force: true });
    const rowBytes = rowBytesOf(source);
    requireSpace(dirname(to), rowBytes, 0);
    // LMDB can crash the process if it cannot create its files, so test the directory first.
    writeFileSync(to, Buffer.alloc(emptyDatabaseBytesMax));
    rmSync(to);
    const copy = new LmdbTables(components, to);
    try {
      // Rows can take twice their size in pages, so the space for the remaining ones is checked again.
      copyRows(source, copy, (rowsCopied, rowsTotal, bytesCopied) => {
        if (rowsCopied < rowsTotal) requireSpace(dirname(to), rowBytes, bytesCopied);
        onProgress(rowsCopied, rowsTotal);
      });
    } finally {
      await copy.close();
    }
  } catch (error: unknown) {
    rmSync(to, { force: true });
    throw error;
  } finally {
    rmSync(`${to}-lock`, { force: true });
    await source.close();
  }
}

/** Compaction is the way out of a full disk, so a small copy need leave only its own size free. */
function requireSpace(folder: string, bytes: number, bytesCopied: number): void {
  const shortage = spaceShortage(systemFileAccess.space(folder), bytes - bytesCopied, bytes);
  if (shortage !== undefined) throw new Error(`the data left to copy to ${folder} ${shortage}`);
}

/** A lower bound of the copy's size. The pages in use are no bound, because deletes leave them partly empty. */
function rowBytesOf(tables: Tables): number {
  let bytes = 0;
  for (const table of tableNames) {
    tables.visit(table, everything, false, (key, value) => {
      bytes += key.length + value.length;
      return true;
    });
  }
  return bytes;
}

/** Inserting in key order also repacks pages that deletes have left partly empty. */
function copyRows(
  source: Tables,
  copy: Tables,
  onBatch: (rowsCopied: number, rowsTotal: number, bytesCopied: number) => void,
): void {
  const total = tableNames.reduce((sum, table) => sum + source.count(table), 0);
  let copied = 0;
  let bytes = 0;
  for (const table of tableNames) {
    for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined;) {
      const rows = collectRange(source, table, { start, ...batch });
      copy.writeNow(rows.map((row) => ({ table, ...row })));
      copied += rows.length;
      for (const { key, value } of rows) bytes += key.length + value.length;
      onBatch(copied, total, bytes);
      const last = rows.at(-1)?.key;
      start = last && keyAfter(last);
    }
    if (copy.count(table) !== source.count(table))
      throw new Error(`The copy of table ${table} is incomplete`);
  }
}

function lastLink(link: string): string {
  const next = resolve(realpathSync(dirname(link)), readlinkSync(link));
  return lstatSync(next).isSymbolicLink() ? lastLink(next) : link;
}

function copyBack(copy: string, path: string, requireExclusive: (draft: string) => void): void {
  const draft = `${path}.new`;
  rmSync(draft, { force: true });
  try {
    copyFileSync(copy, draft);
  } catch (error: unknown) {
    throw cannotCompact(
      dirname(path),
      `${error}. The data is now in ${copy}: keep that file, free some space and run the command again`,
    );
  }
  setOwner(draft, statSync(copy));
  fsyncPath(draft);
  requireExclusive(draft);
  replace(draft, path);
  rmSync(copy);
}

function replace(from: string, to: string): void {
  renameSync(from, to);
  fsyncPath(dirname(to));
}

/** The operator may run the command as root while the node runs as a service user. */
function setOwner(path: string, { uid, gid, mode }: Stats): void {
  chmodSync(path, mode & 0o700);
  chownSync(path, uid, gid);
}

function cannotCompact(directory: string, reason: string): QuorateError {
  return new QuorateError(
    'CONFIGURATION',
    { directory },
    `Cannot compact ${directory}: ${reason}.`,
  );
}
