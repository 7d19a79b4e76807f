import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import type { TokenSet } from '../../model/token-set.ts';
import type { GcRequest } from '../protocol/gc-messages.ts';
import type { HybridClock } from '../protocol/hybrid-clock.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import type { RingRequest } from '../protocol/topology-messages.ts';
import type { SharedDigests } from '../storage/records/shared-digests.ts';
import type { KeyAcceptorContext } from './key-acceptor.ts';
import type { RecentChanges } from './recent-changes.ts';
import type { ReplicaReadsContext } from './replica-reads.ts';
import type { WatchedRounds } from './write-admission.ts';

/** The dependencies of a replica. */
export interface ReplicaContext extends ReplicaReadsContext, KeyAcceptorContext {
  readonly hybridClock: HybridClock;
  readonly copies: CopyRoundService;
  readonly reclaim: GcRounds;
  readonly changes: RecentChanges;
  /** Whether the floors of all other replicas are known: not at the start of a rebuild. */
  readonly knowsThresholds: () => boolean;
  readonly arrivals: BootstrapProgress;
  /** Whether nobody needs this node any more, which leaves the ring. */
  readonly hasHandedOver: () => boolean;
  readonly sharedDigests: Pick<SharedDigests, 'answer'>;
  readonly ring: RingKeeper & RingAcceptor;
}

/** Takes part in deciding on the next ring. */
interface RingAcceptor {
  vote(request: Extract<ReplicaRequest, RingRequest>): Promise<ReplicaReply>;
  /** Whether it is not known yet which ring the current one is, after the loss of a disk. */
  readonly isUncertain: boolean;
}

/** This node's part in the rounds that raise floors; see GcParticipant. */
export interface GcRounds extends WatchedRounds {
  answer(request: GcRequest): Promise<ReplicaReply>;
  /** See GcParticipant. */
  untilReopened(token: Token): Promise<void> | undefined;
  /** Raises a token's floor to that of another replica; `false` if this node never agreed. */
  raiseTo(token: Token, clock: bigint): Promise<boolean>;
}

/** How far this node has become a replica of the tokens that it enters; see Arrivals. */
export interface BootstrapProgress {
  readonly areOpening: boolean;
  opening(tokens: readonly Token[]): Promise<void> | undefined;
  isWhole(token: Token): boolean;
  whole(): TokenSet;
}

/** Copies tokens from their other replicas on request. */
export interface CopyRoundService {
  /** @returns whether a copy that started after the first request of this round has succeeded. */
  want(round: bigint, tokens: TokenSet): boolean;
  /** Fetches the newest record of a key from its other replicas. */
  fetch(key: Uint8Array): Promise<void>;
}
