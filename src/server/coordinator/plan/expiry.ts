import { clockToMs } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { readClock } from '../../../runtime/clock.ts';
import type { CoordinatorContext } from './context.ts';

/**
 * Expiry is the one thing where a linearizable answer depends on clocks, and coordinators judge it.
 *
 * The coordinator of a write sets the expiry time once, together with the version, and it is stored
 * with the value. Replicas ignore it: an expired value takes part in quorums, write-back, repairs
 * and hints like any other, so that replicas converge whatever their clocks say. Only the
 * coordinator of a read turns it into "absent". A node whose clock may be wrong neither sets nor
 * judges expiry times, so the clocks of any two nodes that do are within 500 ms, and their answers
 * can differ only that close to the expiry time.
 */

/** When a value written now expires; `undefined` if this node's clock cannot be trusted. */
export function expireTimeAfter(clocks: Clocks, ttlMs: number): number | undefined {
  const realtimeMs = trustedTimeMs(clocks);
  return realtimeMs === undefined ? undefined : Math.ceil(realtimeMs + ttlMs);
}

/**
 * Whether a value had expired when replicas were asked for it; `undefined` if this node's clock cannot be
 * trusted. A later moment would be wrong: by then something else may have taken its place, before it
 * expired, and the key was never absent.
 *
 * @param askedAtMs monotonic.
 */
export function hadExpired(
  clocks: Clocks,
  record: VersionedValue,
  askedAtMs: number,
): boolean | undefined {
  const realtimeMs = trustedTimeMs(clocks);
  if (realtimeMs === undefined) return undefined;
  const storedMs = record.value?.expireTimeMs ?? Number.POSITIVE_INFINITY;
  const expireTimeMs = storedMs + leaseExtensionMs(clocks, record);
  return expireTimeMs <= realtimeMs - (clocks.clock.monotonicMs() - askedAtMs);
}

/**
 * How long a record outlives its stored expiry time because clocks stepped forward. Only conditional
 * writes can be leases; other values expire by the wall clock.
 */
export function leaseExtensionMs(
  { clock, clockMonitor }: Clocks,
  record: VersionedValue | undefined,
  expireTimeMs: number | undefined = record?.value?.expireTimeMs,
): number {
  if (record?.origin === undefined || expireTimeMs === undefined) return 0;
  const steps = clockMonitor.forwardSteps(readClock(clock));
  return steps.extensionMs(clockToMs(record.origin.madeAt), expireTimeMs);
}

/** Corrects the expiry time of a pending write for forward steps since it was computed. */
export function correctedExpireTime(
  { clock, clockMonitor }: Clocks,
  expireTimeMs: number | undefined,
  ttlMs = 0,
): number | undefined {
  if (expireTimeMs === undefined) return undefined;
  return expireTimeMs + clockMonitor.forwardSteps(readClock(clock)).sinceMs(expireTimeMs - ttlMs);
}

/** What a client is told whose request needed a judgement that this node cannot make. */
export function unjudged(node: string): string {
  return `${node} cannot tell whether a value has expired: its clock disagrees with the other nodes, or has not been compared with enough of them yet; ask another node, or try again`;
}

type Clocks = Pick<CoordinatorContext, 'clock' | 'clockMonitor'>;

/** The time of day; `undefined` if this node's clock cannot be trusted. */
export function trustedTimeMs({ clock, clockMonitor }: Clocks): number | undefined {
  const now = readClock(clock);
  return clockMonitor.isTrusted(now) ? now.realtimeMs : undefined;
}
