import type { Condition } from '../../model/condition.ts';
import type { Ring } from '../../model/ring.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';
import type { SliceReply, SliceRequest } from './slice-messages.ts';

/**
 * What a coordinator asks of one replica, and the possible answers: the same for its own replica
 * and for those behind links.
 */
export type ReplicaRequest = Planned & Question;

/**
 * Whoever counts answers towards a majority has to say which ring that majority belongs to. A replica
 * refuses with `stale-ring` if the token has changed its replicas since: then plan again, with the ring
 * that is current by now.
 */
interface Planned {
  /** The epoch of the ring that the request was planned with; `undefined` if nobody counts the answer. */
  readonly epoch?: number | undefined;
}

type Question =
  | {
      /**
       * `read-value` and `read-version` answer with what is durable. `query-version` may answer
       * with a version that is still being flushed, since it only serves to pick a greater one.
       */
      readonly operation: 'read-value' | 'read-version' | 'query-version';
      readonly key: Uint8Array;
    }
  | {
      /**
       * Asks for an upper bound on the clocks of all versions that the replica holds or is storing;
       * the answer is a floor version with that clock. A replica that does not know it, or whose
       * bound is too far ahead, refuses with `not-now`: then ask for one key with `query-version`.
       */
      readonly operation: 'query-clock';
    }
  | {
      /**
       * `store` brings a new write, which a replica refuses if it is too far ahead of its clock.
       * `spread` brings a version that already exists elsewhere (write-back, read repair, hints),
       * which is never refused for its clock.
       */
      readonly operation: 'store' | 'spread';
      readonly key: Uint8Array;
      readonly record: VersionedValue;
      /**
       * Whether a majority of the old replicas of a joint token holds it. Then it is no late message, and who
       * has not copied the token yet takes it however old it is.
       */
      readonly isHeld?: boolean | undefined;
    }
  | {
      /**
       * Lists the keys of some tokens with their versions, tombstones included, in key order, and
       * the keys whose records are damaged.
       */
      readonly operation: 'list';
      /** Where the list starts; empty for the first key. */
      readonly key: Uint8Array;
      /** Where it ends, this key excluded; `undefined` for the last one. */
      readonly end?: Uint8Array | undefined;
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    }
  | DigestRequest
  | {
      /**
       * Sends keys with the versions that reads have returned. The replica answers with those for
       * which it holds another version.
       */
      readonly operation: 'compare';
      readonly compared: readonly ComparedVersion[];
    }
  | {
      /**
       * Asks a replica to copy what it lacks of some tokens from all their other replicas. Repeated
       * until the copy is done.
       */
      readonly operation: 'copy';
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
      /** Identifies this request for a copy across its repetitions; random. */
      readonly round: bigint;
    }
  | WatchPoll
  | SliceRequest
  | {
      /** Asks for the tokens of which the replica holds everything. */
      readonly operation: 'read-arrivals';
    }
  | {
      /** Asks for the clocks below which the replica takes nothing new: who enters a token keeps to them. */
      readonly operation: 'read-seals';
    }
  | {
      /** Asks a node that leaves the ring whether others have all that it had. */
      readonly operation: 'hand-over';
    }
  | RingRequest
  | {
      /**
       * Asks for this node's turn to write a key under a condition, and ends it: only so that nodes do not
       * outvote each other.
       */
      readonly operation: 'take-turn' | 'end-turn';
      readonly key: Uint8Array;
      /** Names the turn; random. */
      readonly round: bigint;
    }
  | VoteRequest
  | GcRequest
  | {
      /** Stands for a request that could not be read, or not be written: it is refused with `unreadable`. */
      readonly operation: 'unreadable';
      /** What is wrong with it, for people. */
      readonly reason: string;
    };

/**
 * The steps in which nodes decide on the ring after the present one; see `agreement`. The present one is
 * that of the request's epoch.
 */
export interface RingRequest {
  readonly operation: 'promise-ring' | 'accept-ring';
  readonly vote: RingVote;
}

/** A ballot, and the ring that is to be accepted under it, or was. */
export interface RingVote {
  readonly ballot: Version;
  /** `undefined` while promises are asked for. */
  readonly ring: Ring | undefined;
}

/** Asks what has been stored in a range of keys since a moment. */
export interface WatchPoll {
  readonly operation: 'watch';
  /** The first key of the range. */
  readonly key: Uint8Array;
  /** The key after the last one; `undefined` if there is none. */
  readonly end: Uint8Array | undefined;
  /** Since when; `undefined` for whoever only wants to know where the replica is. */
  readonly since: ChangePosition | undefined;
  /** Whether the answer may wait until there are changes. */
  readonly isPatient: boolean;
}

/**
 * A place in what a replica remembers of its changes: how many had been stored before it. The number
 * means nothing in another memory, such as that of the next run of its process.
 */
export interface ChangePosition {
  /** Random. */
  readonly memory: bigint;
  readonly number: number;
}

/**
 * Asks for digests of the next keys of some tokens and their versions. Two replicas that hold the same keys
 * of a range in the same versions have the same digest of it.
 */
export interface DigestRequest {
  readonly operation: 'digest';
  /** The first key of the range; empty for the very first. */
  readonly key: Uint8Array;
  /** The key after the last one; `undefined` if there is none. */
  readonly end: Uint8Array | undefined;
  /** The tokens, as 256 bits. */
  readonly tokens: Uint8Array;
  /** How many keys of the replica one digest stands for, whatever their tokens. */
  readonly partKeys: number;
  /** Whether the digests also cover record checksums. Older releases ignore this. */
  readonly coversValues?: true | undefined;
  /** Only digests of the same round can be compared. */
  readonly round: bigint;
  /** One digest is enough, which others may have had made: see SharedDigests for the number. */
  readonly firstNumber?: number | undefined;
}

/** Stands for the keys of a range, which begins where the one before it ends. */
export interface RangeDigest {
  /** The key behind the range; `undefined` if no key is left. */
  readonly end: Uint8Array | undefined;
  /** `undefined` if there is none, since something of the range is damaged or still being moved. */
  readonly sum: bigint | undefined;
  /** See SharedDigests; 0 for all others. */
  readonly number: number;
}

/** The steps of a conditional write before its record is stored; see `agreement`. */
export type VoteRequest =
  | {
      /**
       * Asks for a promise to accept nothing under a lower ballot, and for what is held and was
       * accepted of the key. A replica where the condition does not hold promises nothing, so that
       * whoever fails does not disturb whoever succeeds.
       */
      readonly operation: 'prepare';
      readonly key: Uint8Array;
      readonly ballot: Version;
      readonly condition: Condition | undefined;
      /** The time of day that decides what has expired; `undefined` if the coordinator cannot tell. */
      readonly judgedAtMs: number | undefined;
      /** Whether the answer is to have the value however long it is. */
      readonly isValueWanted: boolean;
      /** The earlier try of the same request that the replica is to tell about. */
      readonly attempt: EarlierTry | undefined;
    }
  | {
      /** Asks to accept a record as the next version of the key. No read sees it before it is stored. */
      readonly operation: 'accept';
      readonly key: Uint8Array;
      readonly ballot: Version;
      readonly proposal: VersionedValue;
      /**
       * Whether all others that a majority needs have accepted it: then it is chosen once this replica has,
       * which stores it at once, and names the version that it holds then.
       */
      readonly isDecisive?: boolean | undefined;
    }
  | {
      /** Lists what was accepted of the keys of some tokens, in key order. */
      readonly operation: 'list-proposals';
      /** Where the list starts; empty for the first key. */
      readonly key: Uint8Array;
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    };

/** A conditional write that may have been accepted before. */
export interface EarlierTry {
  /** The version that it was to get. */
  readonly version: Version;
  readonly requestId: string;
  readonly madeAt: bigint;
}

/**
 * What a replica knows of an earlier try: it was chosen for its version, or another request was; it was
 * accepted here, perhaps only under ballots of the node that asks, or certainly never; or that is too long
 * ago to tell.
 */
export type TryKnowledge =
  | 'chosen'
  | 'other'
  | 'accepted'
  | 'accepted-from-asker'
  | 'never'
  | 'forgotten';

/** What a replica has accepted of a key, and under which ballot. */
export interface Proposal {
  readonly ballot: Version;
  readonly record: VersionedValue;
}

/** The order in which proposals of a key are decided. */
export function byVersion(left: Proposal, right: Proposal): number {
  return compareVersions(left.record.version, right.record.version);
}

export interface KeyedProposal extends Proposal {
  readonly key: Uint8Array;
}

/** Asks a replica to promise a ballot, or to accept an outcome, for a tombstone GC round. */
export interface GcVoteRequest {
  readonly operation: 'promise-reclaim' | 'commit-reclaim' | 'abort-reclaim';
  readonly round: bigint;
  /** The ballot number. */
  readonly clock: bigint;
}

/** The steps of a round that raises the floors of tokens; see TombstoneGc. */
export type GcRequest =
  | GcVoteRequest
  | {
      /** Asks for the floors of all tokens. */
      readonly operation: 'read-floors';
    }
  | {
      /** Starts a round for some tokens, and ends all other rounds that include one of them. */
      readonly operation: 'join-reclaim';
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
      readonly round: bigint;
      /** The floor that they will get. */
      readonly clock: bigint;
    }
  | {
      /** Sends the highest floors that any replica had when the round started. */
      readonly operation: 'open-reclaim';
      readonly round: bigint;
      readonly floors: Uint8Array;
    }
  | {
      /** Lists the keys that the replica has noted in a round, with their versions. */
      readonly operation: 'list-reclaim';
      readonly round: bigint;
      /** Where the last list ended; empty for the first. */
      readonly key: Uint8Array;
    }
  | {
      readonly operation:
        | 'settle-reclaim'
        | 'seal-reclaim'
        | 'prepare-reclaim'
        | 'raise-reclaim'
        | 'end-reclaim'
        | 'leave-reclaim';
      readonly round: bigint;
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

/** A key with its current version. */
export interface KeyedVersion {
  readonly key: Uint8Array;
  readonly version: Version;
}

/** A key with the version that a read returned; `undefined` if it found nothing. */
export interface ComparedVersion {
  readonly key: Uint8Array;
  readonly version: Version | undefined;
}

/** Where a replica holds another version. */
export interface VersionDifference {
  /** The index of the key in the request. */
  readonly index: number;
  /** What the replica holds; `undefined` if nothing. */
  readonly version: Version | undefined;
}

/** The answer to a {@link WatchPoll}. */
export interface ChangesReply {
  readonly outcome: 'changes';
  /**
   * The keys that were stored, each with the version that the replica holds now. One that is being
   * replaced may be missing: then it comes again.
   */
  readonly changes: readonly KeyedVersion[];
  /** Where the replica is after them. */
  readonly position: ChangePosition;
  /** Whether these are all changes up to there: not if it has forgotten some. */
  readonly isComplete: boolean;
  /** Whether there are more already. */
  readonly hasMore: boolean;
}

export type ReplicaReply =
  /** The outcome of a GC round that the replica accepted last; abort under ballot 0 if none. */
  | { readonly outcome: 'gc-vote'; readonly ballot: bigint; readonly isCommit: boolean }
  | {
      readonly outcome: 'ok';
      /** What the replica holds after the request; `undefined` if nothing. */
      readonly version: Version | undefined;
      /** The answer to `read-value`; `undefined` if it holds no record. */
      readonly record: VersionedValue | undefined;
      /** The replica's real time when it answered. */
      readonly clockMs: number;
    }
  | {
      readonly outcome: 'listed';
      readonly keys: readonly KeyedVersion[];
      /** Keys in this slice whose records are damaged here, so that their versions are unknown. */
      readonly damaged: readonly Uint8Array[];
      /** Where the next slice begins; `undefined` after the last. */
      readonly next: Uint8Array | undefined;
    }
  | {
      readonly outcome: 'digested';
      /** From the first key that was asked for on; they may end before the range does. */
      readonly digests: readonly RangeDigest[];
    }
  | ChangesReply
  | SliceReply
  | {
      readonly outcome: 'compared';
      readonly differences: readonly VersionDifference[];
    }
  | {
      readonly outcome: 'copying';
      /** Whether a copy has succeeded that started after it was asked for; to `hand-over`, whether all is done. */
      readonly isDone: boolean;
    }
  | {
      readonly outcome: 'floors';
      /** The floor or the seal of each token; see GcThresholds. */
      readonly floors: Uint8Array;
    }
  | {
      readonly outcome: 'arrived';
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    }
  | {
      readonly outcome: 'ring-promised';
      /** What may have been decided already. */
      readonly accepted: RingVote | undefined;
    }
  | {
      readonly outcome: 'prepared';
      /** Whether the ballot is promised: not where the condition does not hold. */
      readonly isPromised: boolean;
      /** What the replica holds; that of a floor for an absent key. */
      readonly version: Version | undefined;
      readonly record: VersionedValue | undefined;
      /** Whether the record has its value: a long one is left out unless it is wanted. */
      readonly isWhole: boolean;
      /** What may be chosen already. */
      readonly proposal: Proposal | undefined;
      /** Of the earlier try that was asked about. */
      readonly known: TryKnowledge | undefined;
    }
  | {
      /** Nothing was promised or accepted, because a greater ballot is promised. */
      readonly outcome: 'outvoted';
      readonly promised: Version;
    }
  | {
      readonly outcome: 'proposals';
      /** A clock that no ballot which the replica has promised is newer than. */
      readonly promised: bigint;
      readonly proposals: readonly KeyedProposal[];
      /** Where the next slice begins; `undefined` after the last. */
      readonly next: Uint8Array | undefined;
    }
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
