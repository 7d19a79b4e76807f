/** Chooses the nodes of a local cluster: those of a replicas file, or `--nodes` starting at `--port`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { portMax } from '../../model/node-address.ts';
import type { ValuesOf } from '../command.ts';
import { usageError } from '../exit-code.ts';
import { optional } from '../flags.ts';
import { readPort, readWhole } from '../readers.ts';
import { portDefault, replicasFile, replicasPath } from '../target.ts';

const nodesDefault = 4;
const nodesMax = 32;

/** The flags of `quorate cluster` that choose its nodes. */
export const layoutFlags = {
  nodes: optional(
    `number of nodes, instead of a replicas file [default: ${nodesDefault}]`,
    (text) => readWhole(text, '--nodes', 1, nodesMax),
  ),
  port: optional(
    `client port of the first node; the others follow it [default: ${portDefault}]`,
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
