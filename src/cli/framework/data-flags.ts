import { join } from 'node:path';
import { usageError } from './exit-code.ts';
import { optional, toggle } from './flags.ts';

/** Where nodes keep their data: the flags of `replica` and `cluster`, and what they mean. */

/** Adds `--data-dir` and `--in-memory`. */
export function dataFlags(dataDirHelp: string) {
  return {
    dataDir: optional(dataDirHelp, readDataDir),
    inMemory: toggle('keep data in memory only: a restart loses it'),
  };
}

/** Where nodes keep their data, as {@link dataFlags} reads it. */
export interface DataPlace {
  readonly dataDir: string | undefined;
  readonly inMemory: boolean;
}

/** The default for all nodes; each has a folder of its own name there. */
export const rootDefault = '.quorate';

/**
 * The directory of one node, or `undefined` if it keeps its data in memory.
 *
 * @param begin how the node is to begin: with `--rebuild` or `--restore`.
 * @throws QuorateError CONFIGURATION if the flags contradict each other.
 */
export function directoryOf(
  place: DataPlace,
  node: string,
  begin: { readonly rebuild?: boolean; readonly restore?: boolean } = {},
): string | undefined {
  const { rebuild = false, restore = false } = begin;
  const { dataDir = join(rootDefault, node), inMemory } = place;
  checkPlace(place);
  if (rebuild && restore) {
    throw usageError('--rebuild and --restore contradict each other: give one of them');
  }
  if (restore && inMemory) {
    throw usageError(
      '--restore and --in-memory contradict each other: snapshots are restored to disk',
    );
  }
  if (rebuild && inMemory) {
    throw usageError(
      '--rebuild and --in-memory contradict each other: there is nothing in memory to rebuild',
    );
  }
  return inMemory ? undefined : dataDir;
}

/** The flags that give one node of a cluster its place, a folder of its own name. */
export function dataFlagsOf(place: DataPlace, node: string): readonly string[] {
  const { dataDir = rootDefault, inMemory } = place;
  return [inMemory ? '--in-memory' : `--data-dir=${join(dataDir, node)}`];
}

/** What people can expect of the data, for a banner. */
export function describePlace(place: DataPlace): string {
  checkPlace(place);
  const { dataDir = rootDefault, inMemory } = place;
  return inMemory
    ? 'in memory; a restarted node has lost its copy, and if all nodes stop, everything is lost.'
    : `durable, in ${dataDir}; acknowledged writes survive restarts and power cuts.`;
}

function checkPlace({ dataDir, inMemory }: DataPlace): void {
  if (dataDir === undefined || !inMemory) return;
  throw usageError('--data-dir and --in-memory contradict each other: give one of them');
}

function readDataDir(text: string): string {
  if (text.trim() !== '') return text;
  throw usageError('--data-dir is empty: name a directory');
}
