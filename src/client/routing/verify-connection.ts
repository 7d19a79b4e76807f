import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { DescribedCluster } from '../transport/responses.ts';
import type { Connection } from './call-attempt.ts';
import type { ClusterPin } from './cluster-pin.ts';

/** Dependencies for opening and verifying connections. */
export interface ConnectionComponents {
  readonly clock: Clock;
  readonly pin: ClusterPin;
  /** Creates a connection to `host:port` that never reconnects by itself. */
  readonly open: (address: string) => Connection;
}

const connectMsMax = 2_000;

/** Connects, and checks that the node is ready, supported and in the pinned cluster. @throws QuorateError */
export async function verifyConnection(
  { clock, pin }: ConnectionComponents,
  connection: Connection,
): Promise<{ readonly cluster: DescribedCluster; readonly roundTripMs: number }> {
  await connection.connect(connectMsMax);
  const sentAtMs = clock.monotonicMs();
  const cluster = await connection.describeCluster();
  if (cluster.status !== 'ready') {
    // A node that is starting names in its warnings what it is waiting for.
    const reason = [`the node is ${cluster.status}`, ...cluster.warnings].join('; ');
    throw new QuorateError('NODE_NOT_READY', { reason, mayHaveApplied: false });
  }
  checkRelease(cluster);
  pin.verify(cluster);
  return { cluster, roundTripMs: clock.monotonicMs() - sentAtMs };
}

/** An older node ignores request fields that it does not know, such as an expiry time. */
function checkRelease({ clusterId, node, nodes }: DescribedCluster): void {
  const { version = '' } = nodes.find(({ name }) => name === node) ?? {};
  // 0.1.0 reports neither a version nor a cluster ID.
  if (!version.startsWith('0.') && (version || clusterId)) return;
  const reason = `the node runs Quorate ${version || '0.1.0'}, but this client needs 1.0.0 or later: upgrade the nodes first`;
  throw new QuorateError('CONNECTION_FAILED', { mayHaveApplied: false, reason }, reason);
}
