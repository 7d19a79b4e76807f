/**
 * What clients asked of one node in one second. Nodes tell each other, so that each knows what happens
 * in the whole cluster.
 */
export interface Activity {
  /** Which second, since 1970 and by the node's own clock. */
  readonly second: number;
  /** How many calls failed through no fault of their callers. */
  readonly failed: number;
  /** How long the reads took: a bucket of latencies, how many fell into it, the next bucket … */
  readonly reads: readonly number[];
  /** The same for writes. */
  readonly writes: readonly number[];
}
