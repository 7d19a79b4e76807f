import type { Duration } from '../../generated/google/protobuf/duration.ts';
import { ttlMsMax } from '../base/limits.ts';
import { QuorateError } from '../base/quorate-error.ts';

const nanosPerSecond = 1_000_000_000;
const nanosPerMs = 1_000_000;

/**
 * Decodes an optional TTL, rounded up to whole milliseconds.
 *
 * @throws QuorateError INVALID_TTL naming the field.
 */
export function ttlFromWire(duration: Duration | undefined): number | undefined {
  if (duration === undefined) return undefined;
  const { seconds, nanos } = duration;
  if (nanos < 0 || nanos >= nanosPerSecond) {
    throw invalidTtl(`ttl has ${nanos} nanos: expected 0 to 999999999`);
  }
  return checkTtl(Number(seconds) * 1_000 + Math.ceil(nanos / nanosPerMs));
}

/** Validates a TTL and rounds it up to whole milliseconds. @throws QuorateError INVALID_TTL */
export function wholeTtl(ttlMs: number): number {
  return checkTtl(Math.ceil(ttlMs));
}

function checkTtl(ttlMs: number): number {
  if (ttlMs > 0 && ttlMs <= ttlMsMax) return ttlMs;
  throw invalidTtl(`ttl is ${ttlMs} ms: it must be greater than 0 and at most 3,650 days`);
}

function invalidTtl(message: string): QuorateError {
  return QuorateError.invalid('ttl', message, 'INVALID_TTL');
}
