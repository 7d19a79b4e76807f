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

/** The parts of requests that only conditional writes have. */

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
      const sentence = `if_version "${form.value}" is no version as answers show it; for a key that was never written use if_absent`;
      throw QuorateError.invalid('if_version', sentence);
    }
  }
}

/** What names a conditional write, and an earlier try of it. @throws QuorateError INVALID_ARGUMENT */
export function identityFromWire({
  requestId,
  attempt: text,
}: Pick<Conditional, 'requestId' | 'attempt'>): Pick<ConditionalRequest, 'requestId' | 'attempt'> {
  if (requestId !== '' && !isRequestId(requestId)) {
    throw QuorateError.invalid(
      'request_id',
      'request_id has 1 to 64 printable ASCII characters, no spaces',
    );
  }
  const attempt = text === '' ? undefined : attemptFromText(text);
  if (attempt !== undefined && requestId !== '' && attempt.requestId !== requestId) {
    throw QuorateError.invalid('attempt', 'attempt is of a request with another request_id');
  }
  return { requestId: requestId === '' ? undefined : requestId, attempt };
}

function attemptFromText(text: string): Attempt {
  const attempt = parseAttempt(text);
  if (attempt !== undefined) return attempt;
  throw QuorateError.invalid(
    'attempt',
    'attempt is not what the metadata of an error had under that name',
  );
}

/** @throws QuorateError INVALID_ARGUMENT if a request without a condition has what belongs to one. */
export function checkUnconditional({
  requestId,
  attempt,
}: Pick<Conditional, 'requestId' | 'attempt'>): void {
  const field = requestId !== '' ? 'request_id' : 'attempt';
  if (requestId === '' && attempt === '') return;
  throw QuorateError.invalid(
    field,
    `${field} goes with a condition: without one a repeated write may undo others`,
  );
}

/** @throws QuorateError INVALID_CONSISTENCY for levels at which no condition can be kept. */
export function checkLevel(level: ConsistencyLevel): ConsistencyLevel {
  if (isLinearizable(level)) return level;
  const sentence = `a write that depends on what is there needs QUORUM or ALL, not ${level}`;
  throw QuorateError.invalid('consistency', sentence, 'INVALID_CONSISTENCY');
}
