import { type Attempt, formatAttempt } from '../../../model/attempt.ts';
import type { ConditionalChange } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import { expiringValue, madeAt, type VersionedValue } from '../../../model/versioned-value.ts';
import type { EarlierAttempt } from '../../protocol/paxos-messages.ts';
import { numberIn, numberValue } from './change.ts';

/** Reconstructs the record that an earlier attempt of the request proposed. */
export function recordOfAttempt(
  { version, requestId, keyAbsentSince, sum, ...made }: Attempt,
  change: ConditionalChange,
  expireTimeMs: number | undefined,
): VersionedValue {
  const { value, ...expiry } =
    change.kind === 'write'
      ? { value: change.value, expireTimeMs: made.expireTimeMs ?? expireTimeMs }
      : { value: sum && numberValue(sum.number, sum.kind), expireTimeMs: made.expireTimeMs };
  return {
    version,
    value: value && expiringValue(value, expiry.expireTimeMs),
    origin: { madeAt: made.madeAt, requestId, keyAbsentSince },
  };
}

/** Encodes a proposed record as the `attempt` with which a client can retry safely. */
export function attemptOf(
  record: VersionedValue,
  change: ConditionalChange,
  requestId: string,
  retried: Attempt | undefined,
): string {
  const { version, value, origin } = record;
  const number = change.kind === 'add' && value !== undefined ? numberIn(value) : undefined;
  return formatAttempt({
    version,
    requestId: origin?.requestId ?? requestId,
    madeAt: firstAttemptClock(record, retried),
    keyAbsentSince: origin?.keyAbsentSince,
    expireTimeMs: value?.expireTimeMs,
    sum: number === undefined || value === undefined ? undefined : { kind: value.kind, number },
  });
}

/** Identifies a proposed record to the acceptors, which report what they know of it. */
export function earlierAttemptOf(
  record: VersionedValue,
  retried: Attempt | undefined,
): EarlierAttempt | undefined {
  const { version, origin } = record;
  return origin && { ...origin, version, madeAt: firstAttemptClock(record, retried) };
}

/** The earliest clock at which a replica can have seen a record: that of its first attempt. */
function firstAttemptClock(record: VersionedValue, attempt: Attempt | undefined): bigint {
  const isOfAttempt = compareVersions(attempt?.version, record.version) === 0;
  return attempt !== undefined && isOfAttempt ? attempt.madeAt : madeAt(record);
}
