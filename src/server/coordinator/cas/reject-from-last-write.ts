import { isPresent } from '../../../model/condition.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { applyChange } from './change.ts';
import type { CachedBallot } from './prepare-core.ts';

/** The last conditional write of a key, as this coordinator has cached it. `base` holds its record. */
export interface LastWrite extends CachedBallot {
  /**
   * CasScheduler numbers requests as they arrive. Those up to this number arrived before the write
   * became visible to reads. It is 0 if another node made the write, because its timing is unknown.
   */
  readonly visibleAfterSequence: number;
}

/**
 * Fails a queued conditional write without contacting the replicas, if it arrived before the key's
 * previous write became visible and its condition does not hold on that write's record. When many
 * callers race to create or update one key, only the winner then needs a Paxos round.
 *
 * This is linearizable: the instant after the previous write lies within the queued request's
 * lifetime, so the request can fail at that instant. A newer put cannot have been visible by then,
 * because a write is cached only if no replica that acknowledged it held a newer version.
 *
 * @param sequence the request's number in arrival order.
 * @param judgedAtMs wall time for evaluating expiry; `undefined` if the local clock is not trusted.
 * @returns the current record to report with the failure, or `undefined` if the request must go to
 * the replicas. `undefined` is always safe.
 */
export function rejectFromLastWrite(
  { base, visibleAfterSequence }: LastWrite,
  { change, level, attempt, requestId, isExplained, forcesPromise }: ConditionalRequest,
  sequence: number,
  judgedAtMs: number | undefined,
): ReadResult | undefined {
  const { record, hasFullValue } = base;
  // A later arrival must see any write that another coordinator has completed in the meantime.
  // The response includes the current value, which the cache omits if it is large.
  if (sequence > visibleAfterSequence || record === undefined || !hasFullValue) return undefined;
  // ALL needs every replica, and the cached write may have reached only a majority. An explanation
  // lists the replicas' replies. An increment has no condition: it fails with an error instead.
  if (level !== 'QUORUM' || isExplained || change.kind !== 'write') return undefined;
  // `Coordinator.completePaxosRound` sends a condition that never holds, only to run a Paxos round.
  if (forcesPromise === true) return undefined;
  // A retry may already have been applied, and only the replicas know its earlier attempt's outcome.
  if (attempt !== undefined) return undefined;
  // The cached write is an earlier copy of this request, which must be reported as applied.
  if (record.origin?.requestId === requestId) return undefined;
  // The condition is evaluated for the instant after the cached write. A value that is live now was
  // live then, but one that has expired by now may have been either.
  if (record.value !== undefined && isPresent(record, judgedAtMs) !== true) return undefined;
  if (applyChange(change, base, judgedAtMs, undefined).kind !== 'unmet') return undefined;
  return { record, expireTimeMs: record.value?.expireTimeMs, explanation: undefined };
}
