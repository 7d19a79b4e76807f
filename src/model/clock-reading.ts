/** Simultaneous readings of a node's wall clock and monotonic clock. */
export interface ClockReading {
  readonly realtimeMs: number;
  readonly monotonicMs: number;
}
