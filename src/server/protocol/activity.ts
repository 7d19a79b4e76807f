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

/** A node's highest number of requests in any of its recently reported seconds. */
export function peakRequestRate(recent: readonly Activity[]): number {
  const total = (histogram: readonly number[]): number =>
    histogram.reduce((sum, count, index) => (index % 2 === 1 ? sum + count : sum), 0);
  return Math.max(0, ...recent.map(({ reads, writes }) => total(reads) + total(writes)));
}
