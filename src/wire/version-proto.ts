import type { Duration } from '../../generated/google/protobuf/duration.ts';
import type { Timestamp } from '../../generated/google/protobuf/timestamp.ts';
import { expireTimeMsMax } from '../base/limits.ts';
import { clockToMs } from '../model/version.ts';
import { madeAt, type VersionedValue } from '../model/versioned-value.ts';

/** A record's write time, according to its coordinator's clock. */
export function writeTimeToWire(record: VersionedValue | undefined): Timestamp | undefined {
  return record && splitMs(clockToMs(madeAt(record)));
}

/**
 * Limits a time to the end of year 9999, beyond which protobuf libraries reject a Timestamp. Imports
 * up to release 0.4.0 stored later expiry times.
 */
export function clampTime(ms: number): number {
  return Math.min(ms, expireTimeMsMax);
}

/** Converts Unix milliseconds to a Timestamp, clamped to its range. */
export function timestampToWire(ms: number): Timestamp;
export function timestampToWire(ms: number | undefined): Timestamp | undefined;
export function timestampToWire(ms: number | undefined): Timestamp | undefined {
  return ms === undefined ? undefined : splitMs(clampTime(ms));
}

/** Converts a Timestamp to Unix milliseconds. */
export function timestampToMs(timestamp: Timestamp | undefined): number | undefined {
  return timestamp && joinMs(timestamp);
}

export function durationToWire(ms: number): Duration;
export function durationToWire(ms: number | undefined): Duration | undefined;
export function durationToWire(ms: number | undefined): Duration | undefined {
  return ms === undefined ? undefined : splitMs(ms);
}

export function durationToMs(duration: Duration | undefined): number | undefined {
  return duration && joinMs(duration);
}

function splitMs(ms: number): { seconds: bigint; nanos: number } {
  const whole = Math.floor(ms);
  return { seconds: BigInt(Math.floor(whole / 1_000)), nanos: (whole % 1_000) * 1_000_000 };
}

function joinMs({ seconds, nanos }: { seconds: bigint; nanos: number }): number {
  return Number(seconds) * 1_000 + nanos / 1_000_000;
}
