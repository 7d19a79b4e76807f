import { isPresent } from '../../../model/condition.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { applyChange } from './change.ts';
import type { CachedBallot } from './prepare-core.ts';

/**
 * A key's last conditional write. Requests numbered up to `visibleAfterSequence` arrived before it became
 * visible.
 */
export interface LastWrite extends CachedBallot {
  readonly visibleAfterSequence: number;
}

/**
 * Fails a queued conditional write locally if it arrived before the previous write became visible
 * and that write violates its condition.
 *
 * This is linearizable: the instant after the previous write lies within the queued request's
 * lifetime. A put visible by then would have kept the previous write from being cached as the
 * newest.
 *
 * @param sequence the request's sequence number.
 * @returns the record to report, or `undefined` if the replicas must be consulted.
 */
export function rejectFromLastWrite(
  { base, visibleAfterSequence }: LastWrite,
  { change, level, attempt, requestId, isExplained, forcesPromise }: ConditionalRequest,
  sequence: number,
  judgedAtMs: number | undefined,
): ReadResult | undefined {
  const { record, hasFullValue } = base;
  if (sequence > visibleAfterSequence || record === undefined || !hasFullValue) return undefined;
  if (level !== 'QUORUM' || isExplained || change.kind !== 'write') return undefined;
  if (forcesPromise === true) return undefined;
  // A retry needs the outcome of its earlier attempt.
  if (attempt !== undefined) return undefined;
  if (record.origin?.requestId === requestId) return undefined;
  // A value that has expired by now may still have been live at that instant.
  if (record.value !== undefined && isPresent(record, judgedAtMs) !== true) return undefined;
  if (applyChange(change, base, judgedAtMs, undefined).kind !== 'unmet') return undefined;
  return { record, expireTimeMs: record.value?.expireTimeMs, explanation: undefined };
}
