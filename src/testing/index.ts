/** The entry point of `quorate/testing`: an in-process cluster for application tests. */
import '../runtime/require-node.ts';

export type { RepairMode } from '../model/repair-mode.ts';
export { TestCluster } from './test-cluster.ts';
export type { FaultOptions, TestClusterOptions } from './test-cluster-options.ts';
