import type { ReplicaRequest } from '../../../src/server/protocol/replica-messages.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/**
 * Delays the requests that one node sends to a replica, which may be its own. A request with a delay
 * of 0 is sent synchronously, because a coordinator relies on that when it reads its own replica.
 */
export function delayRequests(
  cluster: SimulatedCluster,
  from: string,
  to: string,
  delayMsOf: (request: ReplicaRequest) => number,
): void {
  const { time } = cluster;
  const replica = cluster.engine(from).parts.replicas.clientOf(to);
  const send = replica.send.bind(replica);
  replica.send = (request, ...rest) => {
    const delayMs = delayMsOf(request);
    if (delayMs === 0) send(request, ...rest);
    else time.at(time.nowMs + delayMs, () => send(request, ...rest));
  };
}
