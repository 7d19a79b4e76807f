import { isLeaseKey } from '../../../model/lease.ts';
import type { ConditionalRequest } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import type { CoordinatorContext } from '../plan/context.ts';

/**
 * Whether a request has lost a race to the write of `record`: it expects an older version, or an absent
 * key. If a linearizable read returned that record, the request can fail with the read's result, and
 * needs no Paxos round.
 *
 * @param leases the local lease timers. Without them, an attempt to take a lease never counts as lost.
 */
export function losesTo(
  { key, change, attempt, requestId, forcesPromise }: ConditionalRequest,
  record: VersionedValue | undefined,
  leases: CoordinatorContext['leases'],
): boolean {
  if (change.kind !== 'write' || record === undefined) return false;
  // A retry may already have been applied. `forcesPromise` asks for a Paxos round, not for an answer.
  if (attempt !== undefined || forcesPromise === true) return false;
  // The record is an earlier copy of this request, which must be reported as applied.
  if (requestId !== undefined && record.origin?.requestId === requestId) return false;
  const { condition } = change;
  if (condition.kind === 'version') return compareVersions(record.version, condition.version) > 0;
  if (condition.kind !== 'absent' || record.value === undefined) return false;
  // After clocks are set back, an abandoned lease still reads as present, but its timer has ended.
  return !isLeaseKey(key) || leases?.isRunning(key, record) === true;
}
