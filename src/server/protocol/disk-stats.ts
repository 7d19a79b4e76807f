import type { Latencies } from '../../base/latencies.ts';

/** The disk of a node. */
export interface DiskStats {
  /** The size of the data file; it does not shrink when data is deleted. */
  readonly dataBytes: number;
  /** What the node may still write to the file system. */
  readonly freeBytes: number;
  /** The size of the file system. */
  readonly sizeBytes: number;
  /** How long each transaction took that became durable since the start. */
  readonly commits: Latencies;
}
