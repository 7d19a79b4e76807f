import type { Ring } from '../../model/ring.ts';
import type { DirectoryIdentity } from '../storage/directory/directory-identity.ts';
import type { LegacyDatabase } from '../storage/directory/legacy-database.ts';
import { migrationError, untrustedSource } from './migration-error.ts';

/** The format 1 data of one node. */
export interface LegacyNode {
  readonly path: string;
  readonly identity: DirectoryIdentity;
  readonly database: LegacyDatabase;
}

/**
 * Checks that the directories are the complete data of one cluster, and returns its ring.
 *
 * @param without nodes whose directories are lost.
 */
export function checkLegacyCluster(nodes: readonly LegacyNode[], without: readonly string[]): Ring {
  for (const node of nodes) checkIntact(node);
  for (const node of nodes) {
    for (const other of nodes) {
      const conflict = other === node ? undefined : conflictBetween(node, other);
      if (conflict === undefined) continue;
      const advice = 'pass one directory for each node of one cluster';
      throw migrationError(`${node.path} and ${other.path} ${conflict}: ${advice}`);
    }
  }
  const ring = nodes[0]?.database.ring;
  if (ring === undefined) throw migrationError('name the data directory of every node');
  const absent = ring.nodes.filter((name) => !nodes.some(({ identity }) => identity.node === name));
  checkAbsent(ring, absent, without);
  return ring;
}

function checkIntact({ path, identity, database }: LegacyNode): void {
  const reject = (fault: string) => untrustedSource(path, fault, identity.node);
  if (!database.ring?.nodes.includes(identity.node)) throw reject('its ring is missing or corrupt');
  if (database.isRebuilding) throw reject('its rebuild has not finished');
  if (database.count('damaged') > 0) throw reject('it has corrupt records that await repair');
  if (database.gcThresholds === undefined) throw reject('its GC thresholds are corrupt');
}

function conflictBetween(node: LegacyNode, other: LegacyNode): string | undefined {
  const [left, right] = [node.identity, other.identity];
  if (left.cluster !== right.cluster) return 'belong to different clusters';
  if (left.node === right.node) return `both hold the data of ${left.node}`;
  if (node.database.ring?.origin !== other.database.ring?.origin) return 'have different rings';
  if ((left.snapshotMs === undefined) !== (right.snapshotMs === undefined)) {
    return 'mix a snapshot with live data';
  }
  const known = node.database.peerDataId(right.node) ?? right.dataId;
  // Format 1 data IDs start with their creation time, so a rebuilt directory has a greater ID.
  if (known === right.dataId || (other.database.isRebuilt && known < right.dataId))
    return undefined;
  return `do not belong together, because ${left.node} knew ${right.node} with different data`;
}

function checkAbsent(ring: Ring, absent: readonly string[], without: readonly string[]): void {
  const wrong = without.find((name) => !absent.includes(name));
  if (wrong !== undefined) {
    const reason = ring.nodes.includes(wrong) ? 'its directory was given' : 'there is no such node';
    throw migrationError(`--without names "${wrong}", but ${reason}`);
  }
  const missing = absent.filter((name) => !without.includes(name));
  if (missing.length > 0) {
    throw migrationError(
      `no directory was given for ${missing.join(', ')}. Keys move between nodes, so all directories must be migrated together on one machine. If a disk is lost, pass --without NODE`,
    );
  }
  // A QUORUM write survives as long as less than a majority of its replicas is lost.
  const token = ring.places.findIndex(
    ({ replicas }) => 2 * replicas.filter((name) => absent.includes(name)).length > replicas.length,
  );
  if (token === -1) return;
  throw migrationError(
    `--without leaves out a majority of the replicas of token ${token}, so acknowledged writes could be lost`,
  );
}
