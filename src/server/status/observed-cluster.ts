import type { NodeHealth } from '../../model/node-health.ts';
import type { HeldRange } from '../../model/ring.ts';
import type { ClockVerdict } from '../protocol/clock-monitor.ts';

/**
 * A one-sentence health summary. Outages take priority over risks, and risks over conditions that
 * the cluster repairs automatically.
 */
export interface HealthSummary {
  /**
   * `bad`: some requests fail. `warning`: needs an operator. `healing`: recovers
   * automatically. Warnings alone leave it `good`, because it decides exit codes.
   */
  readonly tone: 'good' | 'healing' | 'warning' | 'bad';
  /** The condition, such as a node being down. */
  readonly state: string;
  /** The effect on requests. */
  readonly effect: string;
  /** The recommended operator action, if any. */
  readonly advice?: string | undefined;
}

/** A cluster as one node sees it. */
export interface ObservedCluster {
  readonly node: string;
  readonly status: 'initializing' | 'ready' | 'draining';
  /** How this node's clock compares with its peers' clocks. */
  readonly clock: ClockVerdict;
  readonly partitioner: string;
  readonly rebuild: ObservedRebuild | undefined;
  /** The number of corrupt keys on this node that await repair. */
  readonly damagedKeys: number;
  /** All tokens, with the nodes that hold them. */
  readonly tokenRanges: readonly HeldRange[];
  readonly nodes: readonly ObservedNode[];
  readonly warnings?: readonly string[];
  readonly warningKinds?: readonly string[];
}

interface ObservedRebuild {
  readonly sourcesDone: number;
  readonly sources: number;
  readonly keysCopied: number;
}

export interface ObservedNode {
  readonly name: string;
  readonly zone?: string | undefined;
  readonly liveness: 'up' | 'down' | 'unknown';
  /** False while the node rebuilds a lost disk. */
  readonly servesReads: boolean;
  /** False while the node's disk is full, stalled or replaced. */
  readonly takesWrites: boolean;
  /** The number of hints stored for the node. */
  readonly missedWrites: number;
  /** How many of its tokens the observer has marked dirty. */
  readonly dirtyTokens: number;
  /** Set if any reachable node has hints or dirty tokens for it. */
  readonly mayLackSinceMs?: number | undefined;
  /** How far its clock is ahead of the observer's; `undefined` if not known. */
  readonly clockAheadMs: number | undefined;
  /** The node's report on itself, if known. */
  readonly health?: (Pick<NodeHealth, 'failing'> & Partial<NodeHealth>) | undefined;
  readonly roundTripMs?: number | undefined;
  /** Set if the node is not up for a known reason, such as a revoked certificate. */
  readonly remedy?: string | undefined;
}
