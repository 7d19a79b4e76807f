import { formatHostPort } from '../../model/node-address.ts';
import type { Target } from '../../model/target.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';

/** Where a client starts to look for the nodes of a cluster. */
export interface Seeds {
  /**
   * Nodes that may serve, at least one.
   *
   * @throws QuorateError NO_COORDINATOR that says what is missing and what to do.
   */
  list(timeoutMs: number): Promise<readonly Seed[]>;
}

/** A node that may serve. */
export interface Seed {
  /** As `host:port`. */
  readonly address: string;
  /** Its name, where that is known. */
  readonly name?: string;
}

/** The seeds of a target. The ZooKeeper client is loaded only if it is needed. */
export async function openSeeds(
  machine: { readonly clock: Clock; readonly random: Random },
  target: Target,
): Promise<Seeds> {
  if (target.kind === 'nodes') {
    const listed = target.addresses.map((address) => ({ address }));
    return { list: async () => listed };
  }
  const { ZookeeperNodes } = await import('../transport/zookeeper-nodes.ts');
  const { clientConnections } = await import('../../zookeeper/zookeeper-connection.ts');
  const nodes = new ZookeeperNodes({ ...machine, connect: clientConnections() }, target.zookeeper);
  return {
    list: async (timeoutMs) => {
      const listed = await nodes.list(timeoutMs);
      return listed.map((node) => ({ name: node.name, address: formatHostPort(node) }));
    },
  };
}
