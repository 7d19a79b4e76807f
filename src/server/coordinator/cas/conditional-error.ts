import {
  QuorateError,
  type QuorateErrorCode,
  type QuorateErrorDetails,
} from '../../../base/quorate-error.ts';
import { describeReplicas, replyCounts } from '../plan/explanation.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';

/** How far a conditional write had got when it failed. */
interface Progress {
  readonly plan: ReplicaPlan;
  /** The replicas that serve both reads and writes. The error reports all others as down. */
  readonly acceptors: readonly string[];
  /** The acceptors that responded to the latest prepare. */
  readonly responders: readonly string[];
  readonly mayHaveApplied: boolean;
  /** Identifies the proposed record. The client sends it with a retry, so the write applies once. */
  readonly attempt: string | undefined;
}

/** The error message for a write whose outcome no retry can discover. */
export const forgottenMessage =
  'cannot determine whether the write was applied: the replicas that responded do not have its history';

/**
 * Builds the error of a failed conditional write.
 *
 * @param details overrides the computed details; an empty `attempt` omits that detail.
 */
export function conditionalError(
  progress: Progress,
  code: QuorateErrorCode,
  details: QuorateErrorDetails,
  message: string | undefined,
): QuorateError {
  const { plan, acceptors, responders, mayHaveApplied } = progress;
  const { attempt = progress.attempt, ...overrides } = details;
  const replicas = describeReplicas(plan, (node) => {
    if (!acceptors.includes(node)) return 'down';
    if (responders.includes(node)) return 'answered';
    return code === 'WRITE_TIMEOUT' ? 'timed-out' : 'pending';
  });
  const merged = {
    ...replyCounts(plan, responders.length, code),
    replicas,
    ...overrides,
    mayHaveApplied,
    ...(attempt && { attempt }),
  };
  return new QuorateError(code, merged, message);
}
