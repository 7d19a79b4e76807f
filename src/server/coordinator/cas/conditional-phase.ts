/**
 * The phases of a conditional write. ConditionalCore selects the next one, and ConditionalOperation
 * performs it.
 *
 *     prepare, accept, commit, done    the condition holds; a cached ballot skips the prepare
 *     prepare, read, done              the condition fails, or an earlier attempt was applied
 *     ..., backoff, prepare, ...       a ballot fails
 */
import type { QuorateErrorCode, QuorateErrorDetails } from '../../../base/quorate-error.ts';
import type { ConditionalResult } from '../../../model/request.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import type { NodeMap } from '../../protocol/node-set.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { OwnBallots } from './own-ballots.ts';
import type { Base, CachedBallot } from './prepare-core.ts';

/** A majority promises a new ballot and reports its newest record, the base. */
interface PreparePhase {
  readonly kind: 'prepare';
}

/** Proposes a record under the current ballot. Once a majority accepts it, it is chosen. */
export interface AcceptPhase {
  readonly kind: 'accept';
  /** This request's record, or another request's that may already be chosen. */
  readonly record: VersionedValue;
  /** The earlier ballots under which this request has proposed the record. */
  readonly ballots: OwnBallots;
}

/** Replicates a chosen record like any existing version, hints included. */
export interface CommitPhase {
  readonly kind: 'commit';
  readonly record: VersionedValue;
  /** The ballot under which the record was chosen. */
  readonly chosenIn: Omit<CachedBallot, 'base'>;
  /** The replies of the replicas that have already stored the record. */
  readonly stored: NodeMap<ReplicaReply>;
}

/** A linearizable read, which reuses the prepare replies, confirms an outcome that wrote nothing. */
export type ReadPhase =
  /** An earlier attempt was applied. The read makes its record, or a successor, visible. */
  | { readonly kind: 'read'; readonly applied: VersionedValue }
  /** The condition failed on this base, which only a minority may have stored. */
  | { readonly kind: 'read'; readonly unmet: Base };

/** A read brings lagging replicas up to date, so that the next prepare can resolve an earlier attempt. */
interface RepairPhase {
  readonly kind: 'repair';
}

/** Waits before the next prepare: after a failed ballot, or for the timer of an expired lease. */
interface BackoffPhase {
  readonly kind: 'backoff';
  readonly cause: 'ballot' | 'lease';
}

interface DonePhase {
  readonly kind: 'done';
  readonly result: ConditionalResult;
}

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
