/** Support for the import shortcuts, which need a reply from every replica. */
import type { Ring } from '../../../model/ring.ts';
import type { ReplicaReply, ReplicaRequest } from '../../protocol/replica-messages.ts';
import type { CoordinatorContext } from '../plan/context.ts';

/** The ring and the nodes that own tokens; `undefined` during a ring change or an outage. */
export function healthyRing({
  replicas,
  ring: { current: ring },
}: Pick<CoordinatorContext, 'replicas' | 'ring'>):
  | { readonly ring: Ring; readonly owners: readonly string[] }
  | undefined {
  // A replica defers requests that name a token it is still preparing.
  if (ring.change !== undefined) return undefined;
  const owners = ring.nodes.filter((node) => !ring.tokensHeld(node).isEmpty);
  return owners.every((node) => replicas.servesReads(node)) ? { ring, owners } : undefined;
}

/** Sends a request, and resolves with its reply or exactly at the monotonic deadline. */
export function askPromptly(
  { clock, replicas }: Pick<CoordinatorContext, 'clock' | 'replicas'>,
  node: string,
  request: ReplicaRequest,
  deadlineMs: number,
): Promise<ReplicaReply> {
  const timeoutMs = deadlineMs - clock.monotonicMs();
  if (timeoutMs <= 0) return Promise.resolve({ outcome: 'refused', reason: 'not-sent' });
  return new Promise((resolve) => {
    // Links check deadlines only at heartbeats, and the local replica never does.
    const timer = clock.schedule(timeoutMs, () =>
      resolve({ outcome: 'unknown', reason: 'timed-out' }),
    );
    replicas.clientOf(node).send(request, deadlineMs, (reply) => {
      timer.cancel();
      resolve(reply);
    });
  });
}
