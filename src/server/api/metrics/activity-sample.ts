/** One second of cluster-wide client traffic, as known to this node. */
export interface ActivitySample {
  /** Start of the second, in Unix milliseconds. */
  readonly timeMs: number;
  /** Completed reads. */
  readonly reads: number;
  /** Completed writes. */
  readonly writes: number;
  /** Reads and writes that failed with a server-side error. */
  readonly failed: number;
  /** The 99th percentile of latency; omitted if there were no such calls. */
  readonly readMsP99?: number | undefined;
  readonly writeMsP99?: number | undefined;
  /** Set if the node reached none of its peers, so that the counts are only its own. */
  readonly isIsolated?: true;
}
