/** Reads the partitioner that a cluster has recorded in ZooKeeper. */

import type { PartitionerName } from '../../model/partitioner.ts';
import {
  ClusterDirectory,
  type ClusterDirectoryOptions,
} from '../../zookeeper/cluster-directory.ts';
import { clientConnections } from '../../zookeeper/zookeeper-connection.ts';
import { ZookeeperError } from '../../zookeeper/zookeeper-error.ts';
import type { NodeContext } from '../protocol/node-context.ts';

export interface ZookeeperRoot extends ClusterDirectoryOptions {
  readonly auth?: string;
}

const lookupMsMax = 2_000;

/**
 * The partitioner of an existing ZooKeeper root, for a node with no data and no `--partitioner`. The
 * first release defaulted to `byte-ordered`, so its roots would reject the current default.
 */
export async function zookeeperPartitioner(
  { clock, random }: Pick<NodeContext, 'clock' | 'random'>,
  zookeeper: ZookeeperRoot | undefined,
): Promise<PartitionerName | undefined> {
  if (zookeeper === undefined) return undefined;
  const connect = clientConnections(undefined, zookeeper.auth);
  const directory = new ClusterDirectory({ clock, random, connect }, zookeeper);
  try {
    return (await directory.readFirstRing(lookupMsMax))?.partitioner.name;
  } catch (error: unknown) {
    // Membership reports access errors when the node starts.
    if (error instanceof ZookeeperError) return undefined;
    throw error;
  }
}
