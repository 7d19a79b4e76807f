import { join } from 'node:path';
import { asBuffer, encodeText } from '../../../base/bytes.ts';
import { formatFileTime } from '../../../runtime/format-time.ts';
import { nodeStateFormat } from '../state/node-state.ts';
import type { FileAccess } from '../tables/file-access.ts';

/** The file names of a data directory, and crash-safe operations on those files. */

export const dataFileName = 'data.mdb';
export const stateFileName = 'state';
export const ringFileName = 'ring';
export const journalFileName = 'journal';
export const changeLogFileName = 'change-log';
export const leaseTimersFileName = 'lease-timers';
/** An empty file that exists if the node last ran with users. A rebuild and a snapshot keep it. */
export const hadUsersName = 'had-users';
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
const harmless =
  /^(lock|quota-ballast|change-log|lease-timers|had-users|lost\+found|discarded-.*|creating\.new|\.DS_Store)$/;

/** Whether the directory contains any of a node's files, intact or not. */
export function hasOwnFiles(files: FileAccess, directory: string): boolean {
  return [...ownFiles, creatingFileName].some((name) => files.exists(join(directory, name)));
}

/** The first of the node's files that this user cannot both read and write. */
export function firstDenied(files: FileAccess, directory: string): string | undefined {
  return ownFiles.find((name) => files.isDenied(join(directory, name)));
}

/** The first entry which shows that the directory is neither empty nor a node's. */
export function firstOtherFile(files: FileAccess, directory: string): string | undefined {
  const exists = (name: string): boolean => files.exists(join(directory, name));
  const own: readonly string[] = ownFiles.filter(exists);
  // Other programs also use names such as `state`, so one such name does not identify a node.
  const belongsToNode =
    [dataFileName, creatingFileName].some(exists) ||
    own.length > 1 ||
    (own.length === 1 && exists('lock')) ||
    files.size(join(directory, stateFileName)) === 2 * nodeStateFormat.slotBytes;
  if (belongsToNode) return undefined;
  return files.list(directory).find((name) => !harmless.test(name) && !own.includes(name));
}

/**
 * The marker of an unfinished creation. No write was acknowledged, so startup can redo it. It is stored as
 * JSON, so the member names, including those of {@link InheritedState}, are part of the data format.
 */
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
export function readCreationMarker(
  files: FileAccess,
  directory: string,
): CreationMarker | undefined {
  const path = join(directory, creatingFileName);
  if (!files.exists(path)) return undefined;
  return JSON.parse(asBuffer(files.read(path)).toString());
}

/** Writes the creation marker atomically and durably. */
export function writeCreationMarker(
  files: FileAccess,
  directory: string,
  marker: CreationMarker,
): void {
  const draft = join(directory, `${creatingFileName}.new`);
  files.write(draft, encodeText(JSON.stringify(marker)), 'w');
  files.rename(draft, join(directory, creatingFileName));
  files.flushFolder(directory);
}

/** Removes the creation marker, after making the new directory entries durable. */
export function removeCreationMarker(files: FileAccess, directory: string): void {
  files.flushFolder(directory);
  files.remove(join(directory, creatingFileName));
  files.flushFolder(directory);
}

/**
 * Moves the node's files into the `discarded` folder. A file already in that folder is the
 * original; its namesake comes from an interrupted creation and is deleted.
 */
export function moveAside(files: FileAccess, directory: string, discarded: string): void {
  const names = ownFiles.filter((name) => files.exists(join(directory, name)));
  if (names.length === 0) return;
  const folder = join(directory, discarded);
  files.makeFolder(folder);
  for (const name of names) {
    if (files.exists(join(folder, name))) files.remove(join(directory, name));
    else files.rename(join(directory, name), join(folder, name));
  }
  files.flushFolder(folder);
  files.flushFolder(directory);
}

/** Returns an unused folder name for {@link moveAside}. */
export function discardedName(files: FileAccess, directory: string, realtimeMs: number): string {
  const time = formatFileTime(realtimeMs);
  for (let count = 1; ; count++) {
    const name = `discarded-${time}${count === 1 ? '' : `-${count}`}`;
    if (!files.exists(join(directory, name))) return name;
  }
}
