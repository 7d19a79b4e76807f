import type { Latencies } from '../../base/latencies.ts';

/** Disk usage and commit latency of a node. */
export interface DiskStats {
  /** The size of the data file; it does not shrink when data is deleted. */
  readonly dataBytes: number;
  /** Free pages inside the data file, which new data reuses and compaction removes. */
  readonly reclaimableBytes: number;
  /** Whether a disk quota is nearly exhausted. The next two sizes are then those of the quota. */
  readonly isNearQuota: boolean;
  /** File system space available to the node. */
  readonly freeBytes: number;
  /** The size of the file system. */
  readonly sizeBytes: number;
  /** Latencies of all commits since startup. */
  readonly commits: Latencies;
}
