import type { ConnectOptions } from '../../src/client/keys/key-view.ts';
import { QuorateClient } from '../../src/client/quorate-client.ts';
import { Calls } from '../../src/client/routing/calls.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';
import { SimulatedConnection } from './simulated-connection.ts';
import { SimulatedHost } from './simulated-time.ts';

/** Connects the real client, recipes included, to a simulated cluster. Time must advance. */
export async function connectClient(
  cluster: SimulatedCluster,
  options: Pick<ConnectOptions, 'coordinator' | 'timeoutMs'> = {},
  host = new SimulatedHost(cluster.time),
  open = (node: string) => new SimulatedConnection(cluster, node),
): Promise<QuorateClient> {
  const { coordinator } = options;
  const seeds = coordinator === undefined ? cluster.names : [coordinator];
  const calls = new Calls(
    {
      clock: host,
      random: cluster.random,
      capacity: cluster.capacity,
      seeds: { list: async () => seeds.map((name) => ({ address: `${name}:1` })) },
      open: (address) => open(address.split(':')[0] ?? ''),
    },
    { coordinator, isPipelining: true, isHedging: true },
  );
  await calls.connect(5_000);
  // The constructor is private, and `connect` always uses the system clock and sockets.
  return Reflect.construct(QuorateClient, [calls, options]);
}
