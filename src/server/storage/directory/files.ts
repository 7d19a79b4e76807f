import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { formatTime } from '../../../runtime/format-time.ts';

/** The file names of a data directory, and crash-safe operations on those files. */

export const dataFileName = 'data.mdb';
export const stateFileName = 'state';
export const ringFileName = 'ring';
export const journalFileName = 'journal';
const creatingFileName = 'creating';
/** The files that a rebuild moves aside together. */
const ownFiles = [
  dataFileName,
  `${dataFileName}-lock`,
  journalFileName,
  stateFileName,
  ringFileName,
] as const;
/** The database of an unfinished snapshot, under a name that no node opens. */
export const partFileName = 'data.mdb.part';
/** Entries that may exist in a directory that is considered empty. */
const harmless = /^(lock|lost\+found|discarded-.*|creating\.new|\.DS_Store)$/;

/** Like `mkdir -p`. Node's `recursive` option obscures the cause of a failure. */
export function makeFolder(path: string): void {
  try {
    mkdirSync(path);
  } catch (error: unknown) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') {
      makeFolder(dirname(path));
      makeFolder(path);
    } else if (code !== 'EEXIST') {
      throw error;
    }
  }
}

/** Whether a file exists and is not empty. */
export function hasContent(directory: string, name: string): boolean {
  const status = statSync(join(directory, name), { throwIfNoEntry: false });
  return status !== undefined && status.size > 0;
}

/** Whether the directory contains any of a node's files, intact or not. */
export function hasOwnFiles(directory: string): boolean {
  return [...ownFiles, creatingFileName].some((name) => existsSync(join(directory, name)));
}

/** The first of the node's files that this user cannot both read and write. */
export function firstDenied(directory: string): string | undefined {
  return ownFiles.find((name) => {
    try {
      accessSync(join(directory, name), constants.R_OK | constants.W_OK);
      return false;
    } catch (error: unknown) {
      return (error as NodeJS.ErrnoException).code === 'EACCES';
    }
  });
}

/** The first entry that prevents treating the directory as empty. */
export function firstOtherFile(directory: string): string | undefined {
  return readdirSync(directory).find((name) => !harmless.test(name));
}

/** The marker of an unfinished creation. No write was acknowledged, so startup can redo it. */
export interface CreationMarker {
  readonly cluster: string;
  readonly node: string;
  readonly isRebuilding: boolean;
  /** The folder for the previous files, reused if creation is repeated. */
  readonly discarded?: string;
  /** Saved here because its source files are moved aside before the new ones are written. */
  readonly inherited?: InheritedState;
}

/** State that survives a rebuild. `state` and `ring` are hex-encoded state file payloads. */
export interface InheritedState {
  readonly state: string;
  readonly ring: string;
  /** See `metaKeys.ring`; `undefined` if it is not known. */
  readonly origin: string | undefined;
}

/** Reads the creation marker, if there is one. */
export function readCreationMarker(directory: string): CreationMarker | undefined {
  const path = join(directory, creatingFileName);
  if (!existsSync(path)) return undefined;
  const stored = JSON.parse(readFileSync(path, 'utf8'));
  const { inherited } = stored;
  return {
    cluster: stored.cluster,
    node: stored.node,
    isRebuilding: stored.isRebuilding,
    discarded: stored.discarded,
    inherited: inherited && {
      state: inherited.state,
      ring: inherited.ring,
      origin: inherited.origin,
    },
  };
}

/** Writes the creation marker atomically and durably. */
export function writeCreationMarker(directory: string, beginning: CreationMarker): void {
  const draft = join(directory, `${creatingFileName}.new`);
  const { inherited } = beginning;
  // The JSON member names are part of the data format.
  const stored = {
    cluster: beginning.cluster,
    node: beginning.node,
    isRebuilding: beginning.isRebuilding,
    discarded: beginning.discarded,
    inherited: inherited && {
      state: inherited.state,
      ring: inherited.ring,
      origin: inherited.origin,
    },
  };
  writeFileSync(draft, JSON.stringify(stored), { flush: true });
  renameSync(draft, join(directory, creatingFileName));
  flushFolder(directory);
}

/** Removes the creation marker, after making the new directory entries durable. */
export function removeCreationMarker(directory: string): void {
  flushFolder(directory);
  rmSync(join(directory, creatingFileName));
  flushFolder(directory);
}

/**
 * Moves the node's files into the `discarded` folder. A file already in that folder is the
 * original; its namesake comes from an interrupted creation and is deleted.
 */
export function moveAside(directory: string, discarded: string): void {
  const names = ownFiles.filter((name) => existsSync(join(directory, name)));
  if (names.length === 0) return;
  const folder = join(directory, discarded);
  makeFolder(folder);
  for (const name of names) {
    if (existsSync(join(folder, name))) rmSync(join(directory, name));
    else renameSync(join(directory, name), join(folder, name));
  }
  flushFolder(folder);
  flushFolder(directory);
}

/** Returns an unused folder name for {@link moveAside}. */
export function discardedName(directory: string, realtimeMs: number): string {
  // Some file systems do not allow colons in names.
  const time = formatTime(realtimeMs).replaceAll(':', '-');
  for (let count = 1; ; count++) {
    const name = `discarded-${time}${count === 1 ? '' : `-${count}`}`;
    if (!existsSync(join(directory, name))) return name;
  }
}

/** Fsyncs a directory, making its entries durable. */
export function flushFolder(path: string): void {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
