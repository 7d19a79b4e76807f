import { ttlMsMax } from '../../base/limits.ts';

/**
 * Converts a host library's lifetime to a TTL. Returns 0 if it has already passed, and `undefined`
 * for the ways in which hosts say "no expiry": Infinity, NaN and anything that is not a number.
 */
export function ttlOf(lifetimeMs: unknown): number | undefined {
  if (typeof lifetimeMs !== 'number' || !(lifetimeMs < Number.POSITIVE_INFINITY)) return undefined;
  return Math.min(Math.max(lifetimeMs, 0), ttlMsMax);
}
