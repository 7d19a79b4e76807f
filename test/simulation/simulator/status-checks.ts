import { summarizeHealth } from '../../../src/server/status/health-summary.ts';
import { connectClient } from '../../support/simulated-client.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { statusOf } from '../../support/simulated-connection.ts';
import { keyOnToken } from './key-on-token.ts';

/** Compares a node's status with the experience of a client that uses only this node. */
export async function statusProblems(
  cluster: SimulatedCluster,
  node: string,
  mayExit = false,
  timeoutMs?: number,
): Promise<string[]> {
  const client = await connectClient(cluster, { coordinator: node, timeoutMs });
  const { ring } = cluster;
  const keys = ring.heldRanges().map(({ first }) => keyOnToken(ring, first, node));
  const calls = keys.map((key) => client.increment(key, 1, { ttlMs: 1 }));
  const failure = (await Promise.allSettled(calls)).find((call) => call.status === 'rejected');
  await client.close();
  // A pending injected I/O error can stop the node during these writes. It then reports no status.
  if (!cluster.isUp(node) && mayExit) return [];
  const status = await statusOf(cluster, node);
  const { tone, state, effect } = summarizeHealth(status);
  const isReady = cluster.engine(node).parts.healthMonitor.unavailability('QUORUM') === undefined;
  if (isReady !== (failure === undefined)) {
    return [
      `${node} is ${isReady ? `ready, but ${failure?.reason}` : 'not ready, but its requests succeed'}`,
    ];
  }
  const summary = `status of ${node} is ${tone} ("${state}: ${effect}")`;
  const isReassuring = tone === 'good' || tone === 'healing';
  if (failure !== undefined) return isReassuring ? [`${summary}, but ${failure.reason}`] : [];
  const hasRecentFailures = status.nodes.some(({ health }) => health?.failing.length);
  if (tone === 'bad' && !hasRecentFailures) return [`${summary}, but its requests succeed`];
  const dead = cluster.engine(node).parts.ring.current.owners.find((owner) => !cluster.isUp(owner));
  return isReassuring && dead !== undefined ? [`${summary}, but ${dead} is dead`] : [];
}
