import type { QuorateErrorCode, QuorateErrorDetails } from '../../../base/quorate-error.ts';
import type { ReplicaState } from '../../../model/request.ts';
import type { ReplicaPlan } from './replica-plan.ts';

/** Measures replica response times for requests that ask for an explanation. */
export class ResponseTimes {
  readonly #askedMs = new Map<string, number>();
  readonly #tookMs = new Map<string, number>();

  asked(node: string, nowMs: number): void {
    this.#askedMs.set(node, nowMs);
  }

  answered(node: string, nowMs: number): void {
    const askedMs = this.#askedMs.get(node);
    if (askedMs !== undefined) this.#tookMs.set(node, nowMs - askedMs);
  }

  /** The node's latest response time; 0 if it has not responded. */
  tookMs(node: string): number {
    return this.#tookMs.get(node) ?? 0;
  }
}

/** The replicas' states for the details of an error, such as `replica0=answered replica1=down`. */
export function describeReplicas(
  plan: ReplicaPlan,
  stateOf: (node: string) => ReplicaState,
): string {
  return plan.replicas.map((node) => `${node}=${stateOf(node)}`).join(' ');
}

const tooFewReplies: readonly QuorateErrorCode[] = [
  'READ_TIMEOUT',
  'WRITE_TIMEOUT',
  'REPLICA_FAILURE',
];

/**
 * The reply counts for the details of an error. They describe one step of the request, and only the old
 * replicas during a ring change. If they are sufficient, they would contradict an error that
 * blames the replicas, so a reason replaces them.
 */
export function replyCounts(
  { required, quorums }: ReplicaPlan,
  received: number,
  code: QuorateErrorCode,
): QuorateErrorDetails {
  if (received < required || !tooFewReplies.includes(code)) return { required, received };
  const orRingChange = quorums.length > 1 ? ", or the key's new replicas did not respond" : '';
  return { reason: `a later step was too slow, failed or was preempted${orRingChange}` };
}
