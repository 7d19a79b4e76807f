/**
 * The coordinator's rules for leases, the records with a TTL that hold locks, leaderships and
 * claims.
 *
 * A **takeover** is an `if_absent` write that replaces an abandoned lease. That lease is the
 * write's **base**: the record on which its condition is evaluated. The expiry time does not prove
 * that the holder has given up, because wall clocks can jump forward. Replicas therefore time each
 * lease on their monotonic clocks (see `LeaseTimers`), and report the timer when they reply to a
 * Paxos prepare.
 *
 * Invariant: a takeover succeeds only after a replica's timer has ended. A lease without an exact
 * duration must also have expired by the wall clock. See docs/adr/0025-clock-steps.md.
 */

import { reached } from '../../../base/rare-paths.ts';
import { isLeaseKey, leaseWriteTime } from '../../../model/lease.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
import type { Base } from './prepare-core.ts';

/** How often a takeover checks a timer that is about to end. */
export const leasePollMs = 25;
/** With correct clocks, rounding and latency make a timer outlast its expiry time by less than this. */
const leaseLagMsMax = 2_000;
/** The time that LeaseRepair needs to end a timer that has just started late, as for a completed proposal. */
const leaseRepairMs = 500;

/**
 * The write time of a request's record: normally `clock`. Replicas need a lease's duration to time
 * it, and a record has no field for that. If the record may be a lease, `clock` is therefore
 * advanced until its low counter bits encode the duration; see {@link leaseWriteTime}.
 *
 * @param clock a new value of the coordinator's hybrid clock.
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

/**
 * Marks a possible lease as still running. Use it for a base that did not come from a prepare, as
 * with a cached ballot: the replicas' timers are then unknown, so a takeover must prepare first.
 */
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
export function endsSoon({ record }: Base, realtimeMs: number, waitedMs: number): boolean {
  return (
    waitedMs < leaseRepairMs || realtimeMs < (record?.value?.expireTimeMs ?? 0) + leaseLagMsMax
  );
}
