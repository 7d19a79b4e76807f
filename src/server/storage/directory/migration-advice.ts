import { existsSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Clock } from '../../../runtime/clock.ts';
import type { DirectoryIdentity } from './directory-identity.ts';
import { dataFileName, journalFileName } from './files.ts';
import { LegacyDatabase } from './legacy-database.ts';
import { probe } from './probe.ts';

/**
 * The `quorate migrate` command for the cluster of a format 1 directory. The directories of the other
 * nodes are looked for next to it; a node without exactly one match gets a placeholder.
 */
export async function migrationCommand(
  clock: Clock,
  directory: string,
  identity: DirectoryIdentity,
): Promise<string> {
  const own = resolve(directory);
  const database = new LegacyDatabase(join(own, dataFileName));
  const nodes = database.ring?.nodes ?? [identity.node];
  await database.close();
  const found = [{ node: identity.node, path: own }];
  for (const path of legacySiblings(own)) {
    const { identity: other } = await probe(join(path, dataFileName), clock);
    if (other?.cluster !== identity.cluster || other.node === identity.node) continue;
    const isSameKind = (other.snapshotMs === undefined) === (identity.snapshotMs === undefined);
    if (isSameKind) found.push({ node: other.node, path });
  }
  const words = nodes.map((node) => {
    const [match, ...others] = found.filter((each) => each.node === node);
    return match === undefined || others.length > 0 ? `DIR_OF_${node}` : quote(match.path);
  });
  return `quorate migrate ${words.join(' ')}`;
}

function legacySiblings(own: string): readonly string[] {
  try {
    return readdirSync(dirname(own))
      .map((name) => join(dirname(own), name))
      .filter((path) => path !== own && existsSync(join(path, dataFileName)))
      .filter((path) => !existsSync(join(path, journalFileName)));
  } catch {
    // The node's user may not be allowed to list the parent directory.
    return [];
  }
}

function quote(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
