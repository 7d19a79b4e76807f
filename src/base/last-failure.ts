/** Lets a caller tell an outage from an ordinary end of its wait, such as the wait for a held lock. */
import { QuorateError } from './quorate-error.ts';

/** Well above the latency of a supported deployment. */
const silenceMsMin = 500;

/**
 * Copies the error that ended a wait, and adds the failure that was being retried: its code as
 * `details.lastFailure`, and its message. An error that already names a failure is returned as it is.
 * If the failure is a timeout that names an earlier refusal, the code is that of the refusal.
 */
export function withLastFailure(
  error: QuorateError,
  failure: QuorateError | undefined,
): QuorateError {
  const { code, details, message, cause } = error;
  if (failure === undefined || 'lastFailure' in details) return error;
  return new QuorateError(
    code,
    { ...details, lastFailure: failure.details['lastFailure'] ?? failure.code },
    `${message} while the cluster was unavailable: ${failure.message}`,
    { cause },
  );
}

/** The failure of a request that has not timed out yet; `undefined` if such a wait is normal. */
export function silence(waitedMs: number): QuorateError | undefined {
  if (waitedMs < silenceMsMin) return undefined;
  return new QuorateError('NO_COORDINATOR', {}, `no response for ${Math.round(waitedMs)} ms`);
}
