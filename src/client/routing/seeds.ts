import { formatHostPort } from '../../model/node-address.ts';
import type { Target } from '../../model/target.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';

/** The source of the initial addresses from which a client discovers the cluster. */
export interface Seeds {
  /**
   * Returns at least one seed. An abort ends the search as the timeout does.
   *
   * @throws QuorateError NO_COORDINATOR with the cause and a suggested fix.
   */
  list(timeoutMs: number, signal?: AbortSignal): Promise<readonly Seed[]>;
}

/** A node to try. It may be down. */
export interface Seed {
  /** As `host:port`. */
  readonly address: string;
  /** The node's name, if known. */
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
    list: async (timeoutMs, signal) => {
      const listed = await nodes.list(timeoutMs, signal);
      return listed.map((node) => ({ name: node.name, address: formatHostPort(node) }));
    },
  };
}
