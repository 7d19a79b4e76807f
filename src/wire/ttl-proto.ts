import type { Duration } from '../../generated/google/protobuf/duration.ts';
import type { Timestamp } from '../../generated/google/protobuf/timestamp.ts';
import { expireTimeMsMax, expireTimeMsMin, ttlMsMax } from '../base/limits.ts';
import { QuorateError } from '../base/quorate-error.ts';

const nanosPerSecond = 1_000_000_000;
const nanosPerMs = 1_000_000;

/**
 * Decodes an optional TTL, rounded up to whole milliseconds.
 *
 * @throws QuorateError INVALID_TTL naming the field.
 */
export function ttlFromWire(duration: Duration | undefined): number | undefined {
  return duration && checkTtl(wholeMs('ttl', duration));
}

/** Decodes an optional expiry time to Unix milliseconds. @throws QuorateError INVALID_TTL */
export function expireTimeFromWire(time: Timestamp | undefined): number | undefined {
  return time && wholeExpireTime('expire_time', wholeMs('expire_time', time));
}

/** Validates an expiry time and rounds it up to whole milliseconds. @throws QuorateError INVALID_TTL */
export function wholeExpireTime(field: string, timeMs: number): number {
  if (timeMs >= expireTimeMsMin && timeMs <= expireTimeMsMax) return Math.ceil(timeMs);
  const message = `${field} is ${timeMs} ms after 1970: it must be in the years 2000 to 9999`;
  throw invalidTtl(field, message);
}

function wholeMs(field: string, { seconds, nanos }: Duration | Timestamp): number {
  if (nanos < 0 || nanos >= nanosPerSecond) {
    throw invalidTtl(field, `${field} has ${nanos} nanos: expected 0 to 999999999`);
  }
  return Number(seconds) * 1_000 + Math.ceil(nanos / nanosPerMs);
}

/** Validates a TTL and rounds it up to whole milliseconds. @throws QuorateError INVALID_TTL */
export function wholeTtl(ttlMs: number): number {
  return checkTtl(Math.ceil(ttlMs));
}

function checkTtl(ttlMs: number): number {
  if (ttlMs > 0 && ttlMs <= ttlMsMax) return ttlMs;
  throw invalidTtl('ttl', `ttl is ${ttlMs} ms: it must be greater than 0 and at most 3,650 days`);
}

function invalidTtl(field: string, message: string): QuorateError {
  return QuorateError.invalid(field, message, 'INVALID_TTL');
}
