import { reached } from '../../../base/rare-paths.ts';
import { isLeaseKey, leaseWriteTime } from '../../../model/lease.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import type { Base } from './prepare-core.ts';

/** The coordinator's rules for leases; replicas time them in `LeaseTimers`. */

/** How often a takeover checks a timer that is about to end. */
export const leasePollMs = 25;
/** With correct clocks, rounding and latency make a timer outlast its expiry time by less than this. */
const leaseLagMsMax = 2_000;

/**
 * The write time of a request's record, which also holds the duration if the record may be a lease.
 *
 * @param ttlExpiryMs the expiry time that was derived from the request's TTL.
 * @param elapsedMs monotonic time since the request arrived, which the holder counts toward its term.
 */
export function writeTimeOf(
  { key, change }: Pick<ConditionalRequest, 'key' | 'change'>,
  clock: bigint,
  realtimeMs: number,
  ttlExpiryMs?: number,
  elapsedMs = 0,
): bigint {
  if (change.kind !== 'write') return clock;
  const expireTimeMs = ttlExpiryMs ?? change.value?.expireTimeMs;
  if (expireTimeMs === undefined || !isLeaseKey(key)) return clock;
  const leftMs = change.ttlMs === undefined ? expireTimeMs - realtimeMs : change.ttlMs - elapsedMs;
  return leaseWriteTime(clock, leftMs, expireTimeMs);
}

/** Only a prepare reports the timers, so any other base that may be a lease counts as running. */
export function presumedRunning(key: Uint8Array, base: Base): Base {
  const mayBeLease = base.record?.value?.expireTimeMs !== undefined && isLeaseKey(key);
  return mayBeLease ? { ...base, isLeaseRunning: true } : base;
}

/** Whether `if_absent` failed only because a lease that reads as expired may still have a holder. */
export function isBlockedByLease(
  { change }: ConditionalRequest,
  base: Base,
  { record }: ReadResult,
): boolean {
  const isTakeover = change.kind === 'write' && change.condition.kind === 'absent';
  if (!isTakeover || !base.isLeaseRunning || record?.value !== undefined) return false;
  if (compareVersions(record?.version, base.version) !== 0) return false;
  reached('cas: lease outlasts its expiry time');
  return true;
}

/** Whether the timer of an expired lease will probably end soon, so that a takeover should wait. */
export function endsSoon({ record }: Base, realtimeMs: number): boolean {
  return realtimeMs < (record?.value?.expireTimeMs ?? 0) + leaseLagMsMax;
}
