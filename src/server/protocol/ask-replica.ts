import type { NodeContext } from './node-context.ts';
import type { ReplicaDirectory } from './ports.ts';
import type { ReplicaReply, ReplicaRequest } from './replica-messages.ts';

const requestTimeoutMs = 10_000;

/**
 * Sends a background request to a replica. Resolves with the reply within about 10 s.
 *
 * @param urgency see ReplicaClient.
 */
export function askReplica(
  { clock, replicas }: Pick<NodeContext, 'clock'> & { readonly replicas: ReplicaDirectory },
  node: string,
  request: ReplicaRequest,
  urgency: 'urgent' | 'patient' = 'patient',
): Promise<ReplicaReply> {
  const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
  return new Promise((resolve) => {
    replicas.clientOf(node).send(request, deadlineMs, resolve, urgency);
  });
}
