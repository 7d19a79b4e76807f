/** Chooses the nodes of a local cluster: those of a replicas file, or `--nodes` starting at `--port`. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type NodeAddress, portMax } from '../../model/node-address.ts';
import type { ValuesOf } from '../framework/command.ts';
import { rootDefault, type StorageArgs } from '../framework/data-flags.ts';
import { usageError } from '../framework/exit-code.ts';
import { optional } from '../framework/flags.ts';
import { readPort, readWholeNumber } from '../framework/readers.ts';
import { portDefault, replicasFile, replicasPath } from '../framework/target.ts';

const nodesDefault = 4;
const nodesMax = 32;

/** The flags of `quorate cluster` that choose its nodes. */
export const layoutFlags = {
  nodes: optional(
    `number of nodes, instead of a replicas file [default: ${nodesDefault}]`,
    (text) => readWholeNumber(text, '--nodes', 1, nodesMax),
  ),
  port: optional(
    `client port of the first node; the others follow it, and each node's peer port is its client port plus 10000 [default: ${portDefault}]`,
    readPort,
  ),
  replicas: optional(
    `file with the nodes, one "name host port" per line [default: ${replicasFile}]`,
    String,
  ),
};

/** The replicas file that every node reads. */
export interface ClusterLayout {
  readonly path: string;
  /** Whether the file was generated from flags. It is then removed when the process exits. */
  readonly isGenerated: boolean;
}

/** @throws QuorateError CONFIGURATION if the flags conflict or the ports are out of range. */
export function chooseLayout(flags: ValuesOf<typeof layoutFlags>): ClusterLayout {
  if (flags.nodes === undefined && flags.port === undefined) {
    return { path: replicasPath(flags.replicas ?? replicasFile), isGenerated: false };
  }
  const { nodes = nodesDefault, port = portDefault, replicas } = flags;
  if (replicas !== undefined)
    throw usageError('--replicas cannot be combined with --nodes or --port');
  if (port + nodes - 1 > portMax) {
    throw usageError(`--port ${port} is too high for ${nodes} nodes: ports end at ${portMax}`);
  }
  const folder = mkdtempSync(join(tmpdir(), 'quorate-cluster-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const path = join(folder, replicasFile);
  const lines = Array.from(
    { length: nodes },
    (_, index) => `replica${index} 127.0.0.1 ${port + index}\n`,
  );
  writeFileSync(path, lines.join(''));
  return { path, isGenerated: true };
}

/**
 * Checks the data directory before any node creates a folder in it.
 *
 * @throws QuorateError CONFIGURATION if there is nothing to restore, or `--nodes` has grown.
 */
export function checkNodeFolders(
  { dataDir = rootDefault, inMemory, restore }: StorageArgs & { readonly restore: boolean },
  { isGenerated }: ClusterLayout,
  nodes: readonly NodeAddress[],
): void {
  if (inMemory) return;
  const missing = nodes.map(({ name }) => join(dataDir, name)).filter((path) => !existsSync(path));
  const found = nodes.length - missing.length;
  if (restore && found === 0) {
    throw usageError(`--restore found no snapshots: expected them in ${missing.join(', ')}`);
  }
  if (!isGenerated || found === 0 || missing.length === 0) return;
  throw usageError(
    `${dataDir} has data for ${found} of ${nodes.length} nodes: use the original --nodes and type "add" to grow the cluster, or choose another --data-dir`,
  );
}
