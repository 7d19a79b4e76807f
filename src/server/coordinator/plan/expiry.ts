import type { VersionedValue } from '../../../model/versioned-value.ts';
import { readClock } from '../../../runtime/clock.ts';
import type { CoordinatorContext } from './context.ts';

/**
 * Evaluates TTLs, the only case in which a linearizable result depends on clocks.
 *
 * A write's coordinator sets the expiry time once, and it is stored with the value. An expired
 * value takes part in quorums, write-back, repair and hints like any other, so replicas converge
 * regardless of their clocks. Only a read's coordinator reports it as absent. A node with an
 * untrusted clock neither sets nor evaluates expiry times. Trusted clocks are within 500 ms of each
 * other, so results can differ only that close to the expiry time.
 */

/** When a value written now expires; `undefined` if this node's clock cannot be trusted. */
export function expireTimeAfter(clocks: Clocks, ttlMs: number): number | undefined {
  const realtimeMs = trustedTimeMs(clocks);
  return realtimeMs === undefined ? undefined : Math.ceil(realtimeMs + ttlMs);
}

/**
 * Whether a value had expired when the replicas were queried; `undefined` if the local clock is not
 * trusted. A later instant would be wrong: the value may have been overwritten before it expired,
 * so that the key was never absent.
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
  const expireTimeMs = record.value?.expireTimeMs ?? Number.POSITIVE_INFINITY;
  return expireTimeMs <= realtimeMs - (clocks.clock.monotonicMs() - askedAtMs);
}

/** The error message for a request that must evaluate a TTL while the clock is not trusted. */
export function expiryUnknown(node: string): string {
  return `${node} cannot tell whether a value has expired: its clock disagrees with the other nodes, or has not been compared with enough of them yet; start another node if it runs alone; otherwise ask another node, or try again`;
}

type Clocks = Pick<CoordinatorContext, 'clock' | 'clockMonitor'>;

/** The wall time; `undefined` if the local clock is not trusted. */
export function trustedTimeMs({ clock, clockMonitor }: Clocks): number | undefined {
  const now = readClock(clock);
  return clockMonitor.isTrusted(now) ? now.realtimeMs : undefined;
}
