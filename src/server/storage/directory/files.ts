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

/** The names in a data directory, and moving them about so that a power cut leaves no halves. */

export const dataFileName = 'data.mdb';
export const stateFileName = 'state';
export const ringFileName = 'ring';
export const journalFileName = 'journal';
const creatingFileName = 'creating';
/** What is moved aside together. */
const ownFiles = [
  dataFileName,
  `${dataFileName}-lock`,
  journalFileName,
  stateFileName,
  ringFileName,
] as const;
/** The copy in a snapshot that is not complete: no node takes it for its data. */
export const partFileName = 'data.mdb.part';
/** What an empty directory may hold: the lock, what was moved aside, what file systems make. */
const harmless = /^(lock|lost\+found|discarded-.*|creating\.new|\.DS_Store)$/;

/** Makes a folder and those above it. The recursive one of Node hides why it could not. */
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

/** Whether there is something under a name, an empty file not counted. */
export function hasContent(directory: string, name: string): boolean {
  const status = statSync(join(directory, name), { throwIfNoEntry: false });
  return status !== undefined && status.size > 0;
}

/** Whether the directory holds files of a node, be they whole or not. */
export function hasOwnFiles(directory: string): boolean {
  return [...ownFiles, creatingFileName].some((name) => existsSync(join(directory, name)));
}

/** A file of the node that this user may not read and write: of what is in it nothing is known. */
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

/** A file that Quorate did not make, if there is one. */
export function firstOtherFile(directory: string): string | undefined {
  return readdirSync(directory).find((name) => !harmless.test(name));
}

/** That data is being begun and nothing was stored yet: a start that finds it begins again. */
export interface Beginning {
  readonly cluster: string;
  readonly node: string;
  readonly isRebuilding: boolean;
  /** The folder for what was there before; a start that begins again uses the same one. */
  readonly discarded?: string;
  /** Kept here too, since the files that had it are moved aside before the new ones are written. */
  readonly inherited?: Inherited;
}

/** What outlives the data that is replaced, as bytes in hexadecimal digits. */
export interface Inherited {
  readonly state: string;
  readonly ring: string;
  /** See `metaKeys.ring`; `undefined` if it is not known. */
  readonly origin: string | undefined;
}

/** The beginning that never ended, if there is one. */
export function readBeginning(directory: string): Beginning | undefined {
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

/** Notes durably that data is being begun. */
export function writeBeginning(directory: string, beginning: Beginning): void {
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

/** Notes durably that the data is complete, all its files included. */
export function endBeginning(directory: string): void {
  flushFolder(directory);
  rmSync(join(directory, creatingFileName));
  flushFolder(directory);
}

/**
 * Moves the files of a node, if there are any, to a folder in the directory. What is in that folder already was
 * there first: the files beside it are those of a beginning that failed, and go.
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

/** The name of a folder that is not there yet. */
export function discardedName(directory: string, realtimeMs: number): string {
  // Colons are no part of names on some systems.
  const time = formatTime(realtimeMs).replaceAll(':', '-');
  for (let count = 1; ; count++) {
    const name = `discarded-${time}${count === 1 ? '' : `-${count}`}`;
    if (!existsSync(join(directory, name))) return name;
  }
}

/** Makes the names in a folder durable. */
export function flushFolder(path: string): void {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
