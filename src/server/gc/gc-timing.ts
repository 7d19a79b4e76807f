import { requestLifeMsMax } from '../../base/limits.ts';
import { clockAtMs } from '../../model/version.ts';

/** Lower limits on the pace of GC. The simulator shortens them, so that rounds overlap its faults. */
export interface GcTiming {
  /** The minimum age of a GC threshold. */
  readonly ageMsMin: number;
  /** The minimum time between scans, and between polls of a round's copy step. */
  readonly pollMs: number;
}

export const gcTimingDefault: GcTiming = { ageMsMin: requestLifeMsMax, pollMs: 1_000 };

/**
 * The minimum age of a GC threshold raised for short-lived data. Locks and sessions would fill the
 * disk if they were retained as long as other tombstones.
 */
export function shortLivedAgeMs(tombstoneAgeMs: number): number {
  return Math.min(tombstoneAgeMs, 5 * 60 * 1_000);
}

/** The highest GC threshold allowed at the given time. */
export function thresholdClock({ ageMsMin }: GcTiming, realtimeMs: number, ageMs: number): bigint {
  return clockAtMs(Math.max(0, realtimeMs - Math.max(ageMsMin, ageMs)));
}
