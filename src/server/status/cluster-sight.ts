import type { NodeHealth } from '../../model/node-health.ts';
import type { HeldRange } from '../../model/ring.ts';
import type { ClockVerdict } from '../protocol/clock-monitor.ts';

/**
 * The state of a cluster in one sentence: is all well, and if not, what still works? What stops
 * requests comes first, then what could be the next thing to stop them, then what heals by itself.
 */
export interface Headline {
  /** `bad`: some requests fail. `warning`: somebody should look. `healing`: it mends by itself. */
  readonly tone: 'good' | 'healing' | 'warning' | 'bad';
  /** What happened. */
  readonly state: string;
  /** What that means for requests. */
  readonly effect: string;
  /** What somebody has to do about it, if that does not go without saying. */
  readonly advice?: string | undefined;
}

/** A cluster as one node sees it. */
export interface ClusterSight {
  readonly node: string;
  readonly status: 'initializing' | 'ready' | 'draining';
  /** What the others' clocks say about this node's. */
  readonly clock: ClockVerdict;
  readonly partitioner: string;
  readonly rebuild: RebuildSight | undefined;
  /** How many keys of this node wait to be healed. */
  readonly damagedKeys: number;
  /** All tokens, with the nodes that hold them. */
  readonly tokenRanges: readonly HeldRange[];
  readonly nodes: readonly NodeSight[];
}

interface RebuildSight {
  readonly sourcesDone: number;
  readonly sources: number;
  readonly keysCopied: number;
}

export interface NodeSight {
  readonly name: string;
  readonly zone?: string | undefined;
  readonly liveness: 'up' | 'down' | 'unknown';
  /** Not while it rebuilds a lost disk. */
  readonly servesReads: boolean;
  /** Not while its disk is full. */
  readonly takesWrites: boolean;
  /** How many writes it has missed that are kept for it. */
  readonly missedWrites: number;
  /** How many of its tokens have to be copied from other nodes. */
  readonly dirtyTokens: number;
  /** How far its clock is ahead of the observer's; `undefined` if not known. */
  readonly clockAheadMs: number | undefined;
  /** The node's report on itself, if known. */
  readonly health?: Pick<NodeHealth, 'failing'> | undefined;
}
