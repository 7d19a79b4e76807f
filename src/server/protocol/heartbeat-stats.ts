import type { NodeHealth } from '../../model/node-health.ts';
import type { Activity } from './activity.ts';

/** Heartbeat statistics. Only `versionTimeMsMin` affects requests. */
export interface HeartbeatStats {
  /** How many keys the node holds, tombstones included. */
  readonly entries: number;
  /** What others may lack, as far as it knows: one for each node that may lack something. */
  readonly debts: readonly ReplicaBacklog[];
  /** The last seconds in which clients called. */
  readonly activity: readonly Activity[];
  /** What there is of each token, and how often it is called; see `unpackLoads`. */
  readonly loads: Uint8Array;
  /** Lower bound of the node's version clock. Older releases omit it. */
  readonly versionTimeMsMin?: number;
  /** Older releases omit it. */
  readonly health?: NodeHealth;
}

/** What a node may lack. */
export interface ReplicaBacklog {
  readonly node: string;
  /** How many writes it missed that are kept for it. */
  readonly count: number;
  /** Of how many tokens it may lack any write. */
  readonly dirtyTokens: number;
  /** Since when, in milliseconds since 1970. */
  readonly sinceMs: number;
}
