/** Atomic, durable writes of the files that commands produce outside a data directory. */
import fs from 'node:fs';
import { dirname } from 'node:path';
import { QuorateError } from '../base/quorate-error.ts';

/** The file system lacks the operation, or denies it to this user. Excludes I/O errors. */
const unavailableCodes = ['EACCES', 'EINVAL', 'EISDIR', 'ENOSYS', 'ENOTSUP', 'EPERM'];

/**
 * Creates or replaces a file. Readers see either the old or the new content, also after a power cut.
 *
 * @param mode the mode of a new file. A replaced file keeps its own; see {@link inheritAccess}.
 * @throws QuorateError CONFIGURATION
 */
export function replaceFile(path: string, content: string, mode: number): void {
  try {
    if (isStream(path)) throw new Error('it is not a regular file');
    const previous = fs.statSync(path, { throwIfNoEntry: false });
    makeDirectory(dirname(path));
    const draft = `${path}.${process.pid}.new`;
    fs.rmSync(draft, { force: true });
    const descriptor = fs.openSync(draft, 'wx', mode);
    try {
      if (previous !== undefined) inheritAccess(descriptor, previous, mode);
      fs.writeFileSync(descriptor, content);
      commitFile(descriptor, draft, path);
    } finally {
      fs.closeSync(descriptor);
      fs.rmSync(draft, { force: true });
    }
  } catch (error: unknown) {
    const { reason } = QuorateError.from(error).details;
    throw new QuorateError('CONFIGURATION', { path }, `cannot write ${path}: ${reason}`);
  }
}

/** Renames the open file `draft` to `path`, and makes both its content and its name durable. */
export function commitFile(descriptor: number, draft: string, path: string): void {
  syncFile(descriptor);
  fs.renameSync(draft, path);
  syncDirectory(dirname(path));
}

/** Fsyncs a regular file, if its file system can. Does nothing for a pipe or terminal. */
export function syncFile(descriptor: number): void {
  if (fs.fstatSync(descriptor).isFile()) ifAvailable(() => fs.fsyncSync(descriptor));
}

/** Whether a path names a pipe, a device or an inherited descriptor, none of which may be replaced. */
export function isStream(path: string): boolean {
  if (/^\/(dev|proc\/\w+)\/(std(in|out|err)|fd\/\d+)$/.test(path)) return true;
  const stats = fs.existsSync(path) ? fs.statSync(path) : undefined;
  return stats !== undefined && !stats.isFile() && !stats.isDirectory();
}

/**
 * Copies the owner, group and mode. If the ownership changes, a public file also gets `mode`, so
 * that a node can still read it. A secret is never opened to all users or to a different group.
 */
function inheritAccess(descriptor: number, previous: fs.Stats, mode: number): void {
  const hasGroup = ifAvailable(() => fs.fchownSync(descriptor, -1, previous.gid));
  const hasOwner = ifAvailable(() => fs.fchownSync(descriptor, previous.uid, -1));
  const isSecret = (mode & 0o077) === 0;
  if (isSecret && (!hasGroup || (previous.mode & 0o007) !== 0)) return;
  // An empty file is a placeholder, as from `mktemp`, whose mode the user has not chosen.
  const added = hasOwner && hasGroup && previous.size > 0 ? 0 : mode;
  ifAvailable(() => fs.fchmodSync(descriptor, (previous.mode & 0o777) | added));
}

function makeDirectory(path: string): void {
  if (fs.existsSync(path) || path === dirname(path)) return;
  makeDirectory(dirname(path));
  fs.mkdirSync(path, { recursive: true, mode: 0o700 });
  syncDirectory(dirname(path));
}

function syncDirectory(path: string): void {
  ifAvailable(() => {
    const descriptor = fs.openSync(path, 'r');
    try {
      fs.fsyncSync(descriptor);
    } finally {
      fs.closeSync(descriptor);
    }
  });
}

/** @returns whether the operation was performed. */
function ifAvailable(operation: () => void): boolean {
  try {
    operation();
    return true;
  } catch (error: unknown) {
    if (unavailableCodes.includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}
