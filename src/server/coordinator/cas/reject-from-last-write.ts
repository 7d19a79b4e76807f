import { isPresent } from '../../../model/condition.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { trustedTimeMs } from '../plan/expiry.ts';
import { applyChange } from './change.ts';
import { hasNoNewerLocally } from './local-record.ts';
import type { CachedBallot } from './prepare-core.ts';

/**
 * The last conditional write of a key, as this coordinator has cached it. `base` holds its record.
 * CasScheduler numbers requests from 1 as they arrive, and the fields below are such numbers.
 */
export interface LastWrite extends CachedBallot {
  /** The last request that arrived before the write sent any accept; 0 if another node made the write. */
  readonly beforeAccept: number;
  /** The last request that arrived before the decisive accept that chose the record; 0 if none did. */
  readonly beforeDecisive: number;
}

/**
 * Fails a queued conditional write without contacting a peer, if its condition does not hold on the record
 * of the key's previous write. When many callers race to create or update one key, only the winner then
 * needs a Paxos round.
 *
 * This is linearizable if a majority had no newer record at some time after the request arrived. An
 * acceptor refuses a proposal that a newer record has passed, so the votes for the previous write prove
 * that. If only the decisive vote came after the request, a read of the local replica completes the
 * majority. The commit's acknowledgements prove nothing: a replica that is in doubt or rebuilding
 * acknowledges without knowing the newest version. See docs/adr/0011-conditional-writes.md.
 *
 * @param sequence the request's number in arrival order.
 * @returns the current record to report with the failure, or `undefined` if the request must go to
 * the replicas. `undefined` is always safe.
 */
export function rejectFromLastWrite(
  context: CoordinatorContext,
  { base, epoch, beforeAccept, beforeDecisive }: LastWrite,
  { key, change, level, attempt, requestId, isExplained, forcesPromise }: ConditionalRequest,
  sequence: number,
): ReadResult | undefined {
  const { record, hasFullValue } = base;
  // A later arrival must see any write that another coordinator has completed in the meantime.
  if (sequence > Math.max(beforeAccept, beforeDecisive)) return undefined;
  // The response includes the current value, which the cache omits if it is large.
  if (record === undefined || !hasFullValue) return undefined;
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
  const judgedAtMs = trustedTimeMs(context);
  if (record.value !== undefined && isPresent(record, judgedAtMs) !== true) return undefined;
  if (applyChange(change, base, judgedAtMs, undefined).kind !== 'unmet') return undefined;
  if (sequence > beforeAccept && !hasNoNewerLocally(context, key, epoch, record.version))
    return undefined;
  return { record, expireTimeMs: record.value?.expireTimeMs, explanation: undefined };
}
