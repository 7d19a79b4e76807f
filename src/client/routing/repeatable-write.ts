/**
 * Idempotent retries of writes that may already have been applied.
 *
 * An unconditional write is never resent, because the retry would be a second write. A conditional
 * write takes the version that follows the one it was checked against, and only one write can be
 * chosen for that version. It can therefore be retried with an `attempt` that names the version:
 *
 * - the `attempt` from the previous error; or
 * - if no response arrived, one that the client derives from the request's `ifVersion`.
 */
import { assumedAttempt, formatAttempt } from '../../model/attempt.ts';
import { parseVersion } from '../../model/version.ts';
import type { Random } from '../../runtime/random.ts';
import type { OutgoingConditional, OutgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import type { Failure } from './call-attempt.ts';

/** Adds a request ID to an `ifVersion` write, so that it can be retried after a lost response. */
export function withRequestId(outgoing: OutgoingRequest, random: Random): OutgoingRequest {
  const { conditional } = outgoing;
  if (conditional?.version === undefined) return outgoing;
  const requestId = random.uint64().toString(36);
  return { ...outgoing, conditional: { ...conditional, requestId } };
}

/** Returns the request that safely retries a failed attempt, or `undefined` if there is none. */
export function idempotentRetry(
  outgoing: OutgoingRequest,
  { fate, error }: Failure,
): OutgoingRequest | undefined {
  const { conditional } = outgoing;
  if (conditional === undefined) return undefined;
  const reported = error.details['attempt'];
  // ENHANCE_YOUR_CALM resets a stream without a response.
  const isLost = fate === 'lost' || (error.code === 'OVERLOADED' && error.mayHaveApplied);
  // Without `ifVersion`, a lost retry may have applied under a version that its attempt does not name.
  const derived =
    isLost && conditional.version !== undefined
      ? (conditional.attempt ?? attemptOf(conditional))
      : undefined;
  const attempt = typeof reported === 'string' ? reported : derived;
  return attempt === undefined
    ? undefined
    : { ...outgoing, conditional: { ...conditional, attempt } };
}

/** Derives an `attempt` that assumes the most progress that the lost request could have made. */
function attemptOf({ version, requestId }: OutgoingConditional): string | undefined {
  const base = version === undefined ? undefined : parseVersion(version);
  if (base === undefined || requestId === undefined) return undefined;
  return formatAttempt(assumedAttempt(base, requestId));
}
