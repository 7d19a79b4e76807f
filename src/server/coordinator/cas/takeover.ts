import { reached } from '../../../base/rare-paths.ts';
import { leaseMsOf, withLeaseMs } from '../../../model/lease.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import type { Base } from './prepare-core.ts';

/** The coordinator's rules for leases; replicas time them in `LeaseTimers`. */

/** Completes the record that a request proposes with its duration, if it is a lease. */
export function timed({ key, change }: ConditionalRequest, record: VersionedValue): VersionedValue {
  if (change.kind !== 'write' || change.ttlMs === undefined) return record;
  return withLeaseMs(key, record, change.ttlMs);
}

/** Treats a lease as running if it was not learned from a prepare, which reports the timers. */
export function presumedRunning(key: Uint8Array, base: Base): Base {
  return leaseMsOf(key, base.record) === undefined ? base : { ...base, isLeaseRunning: true };
}

/**
 * The result of a read as a failed `if_absent` reports it. A lease that has expired by the wall clock
 * but is still running appears with its value, so that the caller sees who holds it.
 *
 * @returns `undefined` if the condition did not fail for that reason.
 */
export function outlastingLease(
  { change }: ConditionalRequest,
  base: Base,
  current: ReadResult,
): ReadResult | undefined {
  const isTakeover = change.kind === 'write' && change.condition.kind === 'absent';
  if (!isTakeover || !base.isLeaseRunning || current.record?.value !== undefined) return undefined;
  if (compareVersions(current.record?.version, base.version) !== 0) return undefined;
  reached('cas: lease outlasts its expiry time');
  return base.isWhole ? { ...current, record: base.record } : current;
}
