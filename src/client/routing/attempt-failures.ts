/** The failures of attempts whose node did not respond. */
import { QuorateError } from '../../base/quorate-error.ts';
import type { CallAttempt } from './call-attempt.ts';

/** The error of an attempt whose connection has ended. */
export function connectionFailed(cause: QuorateError, mayHaveApplied: boolean): QuorateError {
  const reason = String(cause.details['reason'] ?? cause.message);
  return new QuorateError('CONNECTION_FAILED', { mayHaveApplied, reason }, undefined, { cause });
}

/** The error of an attempt that is abandoned because its node is frozen. */
export function stoppedResponding(mayHaveApplied: boolean): QuorateError {
  const reason = 'the node stopped responding';
  return new QuorateError('CONNECTION_FAILED', { mayHaveApplied, reason, isFrozen: true });
}

/** Fails attempts that were taken from a queue, so that their calls can move to another node. */
export function failUnsent(attempts: readonly CallAttempt[], error: QuorateError): void {
  for (const attempt of attempts) {
    attempt.state = 'over';
    attempt.onFailure({ fate: 'unsent', error });
  }
}
