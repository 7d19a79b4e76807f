import { openSeeds } from '../../src/client/routing/seeds.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import { formatHostPort } from '../../src/model/node-address.ts';
import { parseTarget } from '../../src/model/target.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import { SystemRandom } from '../../src/runtime/system-random.ts';

const discoveryTimeoutMs = 5_000;

/**
 * Lists the nodes of a running cluster as `host:port`, starting with the first one in `target`.
 *
 * @throws QuorateError
 */
export async function discoverNodes(clock: Clock, target: string): Promise<readonly string[]> {
  const seeds = await openSeeds({ clock, random: new SystemRandom() }, parseTarget(target));
  const [first] = await seeds.list(discoveryTimeoutMs);
  const address = first?.address ?? target;
  const client = new NodeClient(address);
  try {
    const { node, nodes } = await client.describeCluster();
    return [address, ...nodes.filter(({ name }) => name !== node).map(formatHostPort)];
  } finally {
    client.close();
  }
}
