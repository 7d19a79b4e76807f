/**
 * One second of a node's client traffic. Nodes exchange these to compute cluster-wide statistics.
 */
export interface Activity {
  /** Unix time in seconds, by the node's own clock. */
  readonly second: number;
  /** Requests that failed with a server-side error. */
  readonly failed: number;
  /** Sparse read latency histogram: alternating bucket indexes and counts. */
  readonly reads: readonly number[];
  /** The same for writes. */
  readonly writes: readonly number[];
}
