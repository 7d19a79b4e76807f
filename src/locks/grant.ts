import type { ClockReading } from '../model/clock-reading.ts';
import type { Clock } from '../runtime/clock.ts';
import type { ConditionalOutcome, StoredEntry } from './context.ts';

/** A holder's claim on a key. */
export interface Holding {
  /** Unique to one acquisition, and stored in the key. */
  readonly holder: string;
  /** A version at which the key had this holder. */
  readonly version: string;
}

/** A new lease. Its version is the fencing token. */
export interface Grant extends Holding {
  /** A time no later than the write that created the lease. */
  readonly since: ClockReading;
}

/** The stored value of a lease. */
export interface HeldValue {
  readonly holder: string;
}

/** Minimum lease TTL. A shorter one would leave too little time to renew. */
export const leaseMsMin = 2_000;
export const lockTtlMsDefault = 30_000;
export const leaderTtlMsDefault = 10_000;
/** Limit of the label that starts a holder ID. */
export const labelBytesMax = 256;
/** Maximum skew between the clocks of the nodes that enforce expiry. */
const clockSkewMsMax = 500;

/**
 * How long a lease is valid, with margins for clock drift and skew.
 *
 * @param waitedMs how long before the lease's write the count starts.
 */
export function validityMsOf(ttlMs: number, waitedMs = 0): number {
  return (waitedMs + ttlMs) * 0.9 - clockSkewMsMax;
}

/** Whether a lease that was written at `since` has expired by either clock. */
export function isInDoubt(clock: Clock, since: ClockReading, ttlMs: number): boolean {
  const ageMs = Math.max(
    clock.monotonicMs() - since.monotonicMs,
    clock.realtimeMs() - since.realtimeMs,
  );
  return ageMs >= validityMsOf(ttlMs);
}

export function isHeldBy(holder: string, { value }: StoredEntry): boolean {
  return (
    typeof value === 'object' && value !== null && 'holder' in value && value.holder === holder
  );
}

/**
 * Makes a conditional write on behalf of a holder, whose renewals may have changed the version.
 *
 * @returns the outcome, which is not applied if the key has another holder or none.
 * @throws QuorateError
 */
export async function writeAsHolder(
  { holder, version }: Holding,
  write: (ifVersion: string) => Promise<ConditionalOutcome>,
): Promise<ConditionalOutcome> {
  for (let ifVersion = version; ;) {
    const outcome = await write(ifVersion);
    if (outcome.applied || !isHeldBy(holder, outcome.current)) return outcome;
    ifVersion = outcome.current.version;
  }
}
