import type { Latencies } from '../../base/latencies.ts';

/** Disk usage and commit latency of a node. */
export interface DiskStats {
  /** The size of the data file; it does not shrink when data is deleted. */
  readonly dataBytes: number;
  /** File system space available to the node. */
  readonly freeBytes: number;
  /** The size of the file system. */
  readonly sizeBytes: number;
  /** Latencies of all commits since startup. */
  readonly commits: Latencies;
}
