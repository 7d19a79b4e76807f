import type { DataRequest, OkReply } from './data-messages.ts';
import type { GcReply, GcRequest } from './gc-messages.ts';
import type { AdvisoryLeaseRequest, PaxosReply, VoteRequest } from './paxos-messages.ts';
import type { RepairReply, RepairRequest } from './repair-messages.ts';
import type { SliceReply, SliceRequest } from './slice-messages.ts';
import type { TopologyReply, TopologyRequest } from './topology-messages.ts';
import type { ChangesReply, WatchPoll } from './watch-messages.ts';

/**
 * What a coordinator asks of one replica, and the possible answers: the same for its own replica
 * and for those behind links.
 */
export type ReplicaRequest = Planned & RequestBody;

/**
 * Whoever counts answers towards a majority has to say which ring that majority belongs to. A replica
 * refuses with `stale-ring` if the token has changed its replicas since: then plan again, with the ring
 * that is current by now.
 */
interface Planned {
  /** The epoch of the ring that the request was planned with; `undefined` if nobody counts the answer. */
  readonly epoch?: number | undefined;
}

type RequestBody =
  | DataRequest
  | RepairRequest
  | WatchPoll
  | SliceRequest
  | TopologyRequest
  | AdvisoryLeaseRequest
  | VoteRequest
  | GcRequest
  | {
      /** Stands for a request that could not be read, or not be written: it is refused with `unreadable`. */
      readonly operation: 'unreadable';
      /** What is wrong with it, for people. */
      readonly reason: string;
    };

/** What a replica can do for others now. */
export interface ReplicaStatus {
  /** Whether it answers reads: not while it rebuilds a lost disk. */
  readonly servesReads: boolean;
  /** Whether it accepts writes: not while its disk is full. */
  readonly takesWrites: boolean;
  /** The disk is full, but the replica still stores tombstones in its reserve. */
  readonly takesOnlyDeletes?: boolean | undefined;
}

export type ReplicaReply =
  | OkReply
  | RepairReply
  | ChangesReply
  | SliceReply
  | TopologyReply
  | PaxosReply
  | GcReply
  | {
      /** Certainly nothing was stored. */
      readonly outcome: 'refused';
      readonly reason: RefusalReason;
    }
  | {
      /** A store may have happened or may still happen. */
      readonly outcome: 'unknown';
      readonly reason: 'link-broken' | 'timed-out' | 'failed';
    };

/**
 * `clock-ahead`: the version is more than 500 ms ahead of the replica's clock. `not-a-replica`: the
 * node does not hold the token. `not-sent`: the link was down, its queue was full, or time was up.
 * `rebuilding`: the replica lost its disk and does not know yet what it should hold.
 * `read-only`: its disk is full. `damaged`: its record of the key is corrupt, or another replica
 * must have lost the record. `below-floor`: the version is older than the floor of its token, below
 * which the replica knows every write. `not-now`: it cannot join a round, or name a clock, now.
 * `superseded`: it holds the version that it was to accept, or a newer one. `stale-ring`: the token has
 * changed its replicas since the request was planned. `unreadable`: it makes no sense to the replica.
 */
export type RefusalReason =
  | 'clock-ahead'
  | 'not-a-replica'
  | 'not-sent'
  | 'rebuilding'
  | 'read-only'
  | 'damaged'
  | 'below-floor'
  | 'not-now'
  | 'superseded'
  | 'stale-ring'
  | 'unreadable';

export function refused(reason: RefusalReason): ReplicaReply {
  return { outcome: 'refused', reason };
}

/** Whether a reply only means that the request's deadline has passed. */
export function isOverdue(reply: ReplicaReply): boolean {
  return reply.outcome === 'unknown' && reply.reason === 'timed-out';
}

/** Whether the replicas of the token have changed since the request was planned. */
export function isStale(reply: ReplicaReply): boolean {
  return reply.outcome === 'refused' && reply.reason === 'stale-ring';
}

/** Whether a replica can store a write. Deletes may use the disk reserve. */
export function canStore(status: ReplicaStatus, isDelete: boolean): boolean {
  return status.takesWrites || (isDelete && status.takesOnlyDeletes === true);
}
