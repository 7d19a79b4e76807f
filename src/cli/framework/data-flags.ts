/** The storage flags of `quorate replica` and `quorate cluster`. */
import { join } from 'node:path';
import { usageError } from './exit-code.ts';
import { optional, toggle } from './flags.ts';

/** Adds `--data-dir` and `--in-memory`. */
export function dataFlags(dataDirHelp: string) {
  return {
    dataDir: optional(dataDirHelp, readDataDir, 'Storage'),
    inMemory: toggle('keep data in memory only: a restart loses it', 'Storage'),
  };
}

/** The parsed values of {@link dataFlags}. */
export interface StorageArgs {
  readonly dataDir: string | undefined;
  readonly inMemory: boolean;
}

/** The default parent directory, with one subdirectory per node. */
export const rootDefault = '.quorate';

/**
 * A node's data directory, or `undefined` for in-memory storage.
 *
 * @throws QuorateError CONFIGURATION if the flags conflict.
 */
export function directoryOf(
  storage: StorageArgs,
  node: string,
  recovery: { readonly rebuild?: boolean; readonly restore?: boolean } = {},
): string | undefined {
  const { rebuild = false, restore = false } = recovery;
  const { dataDir = join(rootDefault, node), inMemory } = storage;
  checkStorage(storage);
  if (rebuild && restore) {
    throw usageError('--rebuild and --restore are mutually exclusive');
  }
  if (restore && inMemory) {
    throw usageError(
      '--restore and --in-memory are mutually exclusive: snapshots are restored to disk',
    );
  }
  if (rebuild && inMemory) {
    throw usageError(
      '--rebuild and --in-memory are mutually exclusive: there is nothing in memory to rebuild',
    );
  }
  return inMemory ? undefined : dataDir;
}

/** The storage flags that a local cluster passes to one of its nodes. */
export function dataFlagsOf(storage: StorageArgs, node: string): readonly string[] {
  const { dataDir = rootDefault, inMemory } = storage;
  return [inMemory ? '--in-memory' : `--data-dir=${join(dataDir, node)}`];
}

/** Describes the storage location and its durability, for the startup banner. */
export function describeStorageArgs(storage: StorageArgs): string {
  checkStorage(storage);
  const { dataDir = rootDefault, inMemory } = storage;
  return inMemory
    ? 'in memory; a restarted node has lost its copy, and if all nodes stop, everything is lost.'
    : `durable, in ${dataDir}; acknowledged writes survive restarts and power cuts.`;
}

function checkStorage({ dataDir, inMemory }: StorageArgs): void {
  if (dataDir === undefined || !inMemory) return;
  throw usageError('--data-dir and --in-memory are mutually exclusive');
}

function readDataDir(text: string): string {
  if (text.trim() !== '') return text;
  throw usageError('--data-dir is empty: name a directory');
}
