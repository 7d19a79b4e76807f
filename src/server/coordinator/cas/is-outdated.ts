import type { ConditionalRequest } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';

/**
 * Whether a request is a compare-and-set that has lost its race: `record` is newer than the version
 * that it expects. If a linearizable read returned that record, the request can fail with the read's
 * result, and needs no Paxos round.
 *
 * Other conditions are left to Paxos. A read cannot tell whether the timer of a lease has ended, which
 * decides `if_absent`.
 */
export function isOutdated(
  { change, attempt, requestId, forcesPromise }: ConditionalRequest,
  record: VersionedValue | undefined,
): boolean {
  if (change.kind !== 'write' || change.condition.kind !== 'version') return false;
  // A retry may already have been applied. `forcesPromise` asks for a Paxos round, not for an answer.
  if (attempt !== undefined || forcesPromise === true || record === undefined) return false;
  // The record is an earlier copy of this request, which must be reported as applied.
  if (requestId !== undefined && record.origin?.requestId === requestId) return false;
  return compareVersions(record.version, change.condition.version) > 0;
}
