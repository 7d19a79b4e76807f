import type {
  DeleteRequest,
  IncrementRequest,
  PutRequest,
} from '../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { type Attempt, isRequestId, parseAttempt } from '../model/attempt.ts';
import type { Condition } from '../model/condition.ts';
import { type ConsistencyLevel, isLinearizable } from '../model/consistency-level.ts';
import type { ConditionalRequest } from '../model/request.ts';
import { parseExpectedVersion } from '../model/version.ts';

/** Decodes and validates the request fields specific to conditional writes. */

type Conditional = PutRequest | DeleteRequest | IncrementRequest;

/**
 * The condition of a request; `undefined` without one.
 *
 * @throws QuorateError INVALID_ARGUMENT naming the field.
 */
export function conditionFromWire(
  form: PutRequest['condition'] | DeleteRequest['condition'],
): Condition | undefined {
  switch (form?.$case) {
    case undefined:
      return undefined;
    case 'ifAbsent':
    case 'ifPresent': {
      const [field, kind] =
        form.$case === 'ifAbsent'
          ? (['if_absent', 'absent'] as const)
          : (['if_present', 'present'] as const);
      if (!form.value)
        throw QuorateError.invalid(field, `${field} is false: leave it out, or set it to true`);
      return { kind };
    }
    case 'ifVersion': {
      const version = parseExpectedVersion(form.value);
      if (version !== undefined) return { kind: 'version', version };
      const message = `if_version "${form.value}" is not a valid version; for a key that was never written use if_absent`;
      throw QuorateError.invalid('if_version', message);
    }
  }
}

/** Decodes the request id and the retry token (`attempt`). @throws QuorateError INVALID_ARGUMENT */
export function identityFromWire({
  requestId,
  attempt: text,
}: Pick<Conditional, 'requestId' | 'attempt'>): Pick<ConditionalRequest, 'requestId' | 'attempt'> {
  if (requestId !== '' && !isRequestId(requestId)) {
    throw QuorateError.invalid(
      'request_id',
      'request_id must be 1 to 64 printable ASCII characters without spaces',
    );
  }
  const attempt = text === '' ? undefined : attemptFromText(text);
  if (attempt !== undefined && requestId !== '' && attempt.requestId !== requestId) {
    throw QuorateError.invalid('attempt', 'attempt belongs to a different request_id');
  }
  return { requestId: requestId === '' ? undefined : requestId, attempt };
}

function attemptFromText(text: string): Attempt {
  const attempt = parseAttempt(text);
  if (attempt !== undefined) return attempt;
  throw QuorateError.invalid(
    'attempt',
    'attempt is malformed: copy it unchanged from the error metadata',
  );
}

/** @throws QuorateError INVALID_ARGUMENT if `request_id` or `attempt` is set. */
export function checkUnconditional({
  requestId,
  attempt,
}: Pick<Conditional, 'requestId' | 'attempt'>): void {
  const field = requestId !== '' ? 'request_id' : 'attempt';
  if (requestId === '' && attempt === '') return;
  throw QuorateError.invalid(
    field,
    `${field} requires a condition: without one, a retry may overwrite later writes`,
  );
}

/** @throws QuorateError INVALID_CONSISTENCY unless the level is linearizable. */
export function checkLevel(level: ConsistencyLevel): ConsistencyLevel {
  if (isLinearizable(level)) return level;
  const message = `a conditional write or increment needs QUORUM or ALL, not ${level}`;
  throw QuorateError.invalid('consistency', message, 'INVALID_CONSISTENCY');
}
