import { clusterHandlers } from '../../../src/server/handlers/cluster-handlers.ts';
import { engineWarnings } from '../../../src/server/status/warnings/engine-warnings.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/** Creates the ClusterService handlers for a simulated node. */
export function handlersOf(cluster: SimulatedCluster, node: string) {
  const engine = cluster.engine(node);
  return clusterHandlers(
    { ...engine.context, ...engine.parts, snapshots: undefined },
    {
      clusterName: 'simulated',
      clusterId: () => '',
      mode: 'BOTH',
      addresses: { all: cluster.names.map((name) => ({ name, host: name, port: 1 })) },
      storageKind: 'durable',
      status: () => 'ready',
      warnings: () => engineWarnings(engine),
    },
  );
}
