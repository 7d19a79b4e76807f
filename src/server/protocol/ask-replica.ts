import type { NodeContext } from './node-context.ts';
import type { ReplicaDirectory } from './ports.ts';
import type { ReplicaReply, ReplicaRequest } from './replica-messages.ts';

interface AskContext extends Pick<NodeContext, 'clock' | 'node'> {
  readonly replicas: ReplicaDirectory;
}

/**
 * Sends a request to a replica, and resolves with its reply or soon after the timeout. The defaults
 * suit background work.
 *
 * @param urgency see ReplicaClient.
 */
export function askReplica(
  { clock, node: own, replicas }: AskContext,
  node: string,
  request: ReplicaRequest,
  urgency: 'urgent' | 'linger' = 'linger',
  timeoutMs = 10_000,
): Promise<ReplicaReply> {
  return new Promise((resolve) => {
    // Only links enforce deadlines. The local replica may defer a request for as long as its disk is full.
    const timeOut = () => resolve({ outcome: 'unknown', reason: 'timed-out' });
    const timer = node === own ? clock.schedule(timeoutMs, timeOut) : undefined;
    const onReply = (reply: ReplicaReply) => {
      timer?.cancel();
      resolve(reply);
    };
    replicas.clientOf(node).send(request, clock.monotonicMs() + timeoutMs, onReply, urgency);
  });
}
