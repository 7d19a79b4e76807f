import type { SimulatedCluster } from '../simulated-cluster.ts';

/** The ways in which a node stops serving its peers, named to complete "the node …". */
export const nodeFaults: Record<string, (cluster: SimulatedCluster, node: string) => void> = {
  freezes: (cluster, node) => cluster.host(node).pause(),
  dies: (cluster, node) => cluster.kill(node),
  'is partitioned': (cluster, node) => cluster.network.isolate(node),
};
