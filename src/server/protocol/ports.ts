import type { Token } from '../../model/partitioner.ts';
import type { TokenSet } from '../../model/token-set.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';
import type { ReplicaReply, ReplicaRequest } from './replica-messages.ts';

/** What the coordinator needs of the rest of the node. */

/** One replica: this node's own, or one behind a link. */
export interface ReplicaClient {
  /**
   * Asks the replica. `onReply` is called exactly once, perhaps before this returns; soon after
   * `deadlineMs` (monotonic) it gets a reply that says so. No client waits for a patient request,
   * so it may be held back a few milliseconds to be sent together with others.
   */
  send(
    request: ReplicaRequest,
    deadlineMs: number,
    onReply: (reply: ReplicaReply) => void,
    urgency?: 'urgent' | 'patient',
  ): void;
  /** Whether there is room to queue a request of this size now. */
  hasCapacity(bytes: number): boolean;
}

/** All replicas, and what they can do now. */
export interface ReplicaDirectory {
  clientOf(node: string): ReplicaClient;
  /** Whether the node is reachable and answers reads: not while it rebuilds its disk. */
  servesReads(node: string): boolean;
  /** Whether the node is reachable and accepts writes: not while its disk is full. */
  takesWrites(node: string, isDelete?: boolean): boolean;
  /** How far away a node is, for sorting; this node comes first. Infinite while the node answers no pings. */
  distanceMs(node: string): number;
}

/**
 * Makes durable, before a write is sent anywhere, what this node must know of it after a restart:
 * that its clock has been used, and which token was being written.
 */
export interface WriteGuard {
  /** Calls back once that is durable, at once if it already is; with `false` if that fails. */
  cover(token: Token, clock: bigint, onCovered: (isCovered: boolean) => void): void;
}

/** Keeps the writes that a replica missed. */
export interface HintSink {
  /** Keeps a write for a target, or marks its token DIRTY if it cannot. Never throws. */
  keep(target: string, key: Uint8Array, record: VersionedValue): void;
  /** Marks tokens as DIRTY: the target may lack a write that nobody can name. */
  mark(target: string, tokens: TokenSet): Promise<void>;
}
