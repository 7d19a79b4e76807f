import type { Clock } from '../runtime/clock.ts';

/**
 * Returns a wall clock for the nodes of a test cluster. It follows `Date` forward, but keeps running
 * when fake timers stop `Date` or set it back, which nodes would treat as a clock fault.
 */
export function steadyWallClock(clock: Clock): () => number {
  /** The wall time at which the monotonic clock read zero. */
  let originMs = Number.NEGATIVE_INFINITY;
  return () => {
    const realtimeMs = clock.realtimeMs();
    const monotonicMs = clock.monotonicMs();
    originMs = Math.max(originMs, realtimeMs - monotonicMs);
    return Math.round(originMs + monotonicMs);
  };
}
