import { reached } from '../../../base/rare-paths.ts';
import { isLeaseKey, leaseWriteTime } from '../../../model/lease.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import type { Base } from './prepare-core.ts';

/** The coordinator's rules for leases; replicas time them in `LeaseTimers`. */

/** The write time of a request's record, which also holds the duration if the record may be a lease. */
export function writeTimeOf(
  { key, change }: Pick<ConditionalRequest, 'key' | 'change'>,
  clock: bigint,
  realtimeMs: number,
): bigint {
  if (change.kind !== 'write') return clock;
  const expireTimeMs = change.value?.expireTimeMs;
  const ttlMs = change.ttlMs ?? (expireTimeMs && expireTimeMs - realtimeMs);
  return ttlMs === undefined || !isLeaseKey(key) ? clock : leaseWriteTime(clock, ttlMs);
}

/** Only a prepare reports the timers, so any other base that may be a lease counts as running. */
export function presumedRunning(key: Uint8Array, base: Base): Base {
  const mayBeLease = base.record?.value?.expireTimeMs !== undefined && isLeaseKey(key);
  return mayBeLease ? { ...base, isLeaseRunning: true } : base;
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
  return base.hasFullValue ? { ...current, record: base.record } : current;
}
