/**
 * The phases of a conditional write: a compare-and-set or an increment, which the key's replicas
 * decide by Paxos (docs/adr/0011-conditional-writes.md). ConditionalCore selects the next phase,
 * and ConditionalOperation performs it. The usual sequences are:
 *
 *     prepare, accept, commit, done    the condition holds
 *     accept, commit, done             the same, with a cached ballot
 *     prepare, read, done              the condition fails, or an earlier attempt was applied
 *     ..., backoff, prepare, ...       no majority supports the ballot, so a greater one is tried
 *
 * - A **ballot** is a Paxos proposal number. A replica that has promised one refuses lower ones.
 * - A **cached ballot** is the ballot of the key's last write. A majority has already promised it, so
 *   the next write can skip the prepare phase.
 * - The **base** is the newest record that a majority reports. The condition is evaluated on it, and
 *   the new record takes the version directly after it.
 * - An **earlier attempt** is a record that this request has already proposed, possibly through another
 *   coordinator, without learning the outcome. It must be resolved first, or the write could apply twice.
 */
import type { QuorateErrorCode, QuorateErrorDetails } from '../../../base/quorate-error.ts';
import type { ConditionalResult } from '../../../model/request.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import type { NodeMap } from '../../protocol/node-set.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { OwnBallots } from './own-ballots.ts';
import type { Base, CachedBallot } from './prepare-core.ts';

/** Asks a majority to promise a new ballot and to report its newest record. */
interface PreparePhase {
  readonly kind: 'prepare';
}

/**
 * Proposes a record under the current ballot. Once a majority accepts it, the record is **chosen**:
 * no other record can get its version. Reads do not see it until it is committed.
 */
export interface AcceptPhase {
  readonly kind: 'accept';
  /** This request's record, or another request's that may be chosen and must be completed first. */
  readonly record: VersionedValue;
  /** The earlier ballots under which this request has proposed the record. */
  readonly ballots: OwnBallots;
}

/**
 * Stores a chosen record on the replicas, which makes it visible to reads. As with a put, the
 * coordinator keeps a hint for each replica that misses it.
 */
export interface CommitPhase {
  readonly kind: 'commit';
  readonly record: VersionedValue;
  /** The ballot under which the record was chosen, to be cached for the key's next write. */
  readonly chosenIn: Omit<CachedBallot, 'base'>;
  /** The replies of the replicas that stored the record during the accept phase. */
  readonly stored: NodeMap<ReplicaReply>;
}

/**
 * Ends a request that has nothing to write. The record behind its outcome may be on only a minority of
 * the replicas, so that a later get could miss it. This phase is a linearizable read that starts from
 * the prepare replies, and writes the newest record back to the replicas if necessary.
 */
export type ReadPhase =
  /** An earlier attempt was applied with this record. The read makes it, or a successor, visible. */
  | { readonly kind: 'read'; readonly applied: VersionedValue }
  /** The condition failed on this base. It is evaluated again on the result of the read. */
  | { readonly kind: 'read'; readonly unmet: Base };

/**
 * Writes the newest record back to lagging replicas, which could otherwise still accept an earlier
 * attempt. The next prepare may then be able to prove that the attempt will never take effect.
 */
interface RepairPhase {
  readonly kind: 'repair';
}

/** Waits before the next prepare. */
interface BackoffPhase {
  readonly kind: 'backoff';
  /**
   * - `ballot`: the last ballot did not decide the write, for example because of a competing coordinator.
   * - `lease`: the key is a lock whose TTL has passed on the wall clock. The replicas also time it on
   *   their monotonic clocks (docs/adr/0025-clock-steps.md), and those timers are about to end.
   */
  readonly cause: 'ballot' | 'lease';
}

/** The outcome is known: the write was applied, or its condition failed. */
interface DonePhase {
  readonly kind: 'done';
  readonly result: ConditionalResult;
}

/** The request ends with an error. If it has proposed a record, that record may still take effect. */
export interface FailedPhase {
  readonly kind: 'failed';
  readonly code: QuorateErrorCode;
  readonly details?: QuorateErrorDetails;
  readonly message?: string;
}

export type Phase =
  | PreparePhase
  | AcceptPhase
  | CommitPhase
  | ReadPhase
  | RepairPhase
  | BackoffPhase
  | DonePhase
  | FailedPhase;
