/**
 * A conditional write runs as a sequence of Paxos phases, such as prepare, accept and commit. Only
 * one phase is current: starting another, for example to retry, ends the previous one and cancels
 * its timer (see `acceptor-group.ts`). This file implements the accept phase.
 */

import type { Proposer } from '../../paxos/proposer.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import type { Proposal, VoteRequest } from '../../protocol/paxos-messages.ts';
import { isMet, type QuorumOutcome, type QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';
import type { AcceptorGroup } from './acceptor-group.ts';
import type { OwnBallots } from './own-ballots.ts';

/** Which replicas an {@link Acceptance} asks first. */
export type AcceptStrategy =
  /** All of them at once. Used after a preemption, because another may soon follow. */
  | 'broadcast'
  /** The local replica, and then one peer: two fsyncs in sequence, and the fewest messages. */
  | 'sequential'
  /** The local replica and one peer at once: one fsync, for one more message. */
  | 'overlapped';

/** The inputs and callbacks of an {@link Acceptance}. */
export interface AcceptanceOptions {
  /** The local node's name. */
  readonly own: string;
  readonly plan: ReplicaPlan;
  /** Sends the requests, and tracks the current phase of the write and its single timer. */
  readonly acceptors: AcceptorGroup;
  readonly strategy: AcceptStrategy;
  /** Whether a peer has just responded, which makes it a better choice than a nearer one. */
  readonly isResponsive: (node: string) => boolean;
  /** How long to wait for a single replica before asking all of them. */
  readonly hedgeAfterMs: number;
  readonly proposer: Proposer<Proposal>;
  /**
   * The votes under every ballot of this record; `start` adds the current one. Their `fate()` is
   * `chosen` once any one ballot has a majority.
   */
  readonly ballots: OwnBallots;
  /** Whether the reply shows that the key's replicas changed. If so, it has started a new phase. */
  readonly isOver: (reply: ReplicaReply) => boolean;
  /**
   * Whether this is the write's own record and the write has not abandoned or replaced it, so that a
   * majority of late replies still completes the write. False for another request's record.
   */
  readonly isLateMajorityRelevant: () => boolean;
  /**
   * Called if the local replica refuses synchronously, before any peer is asked. The callback must
   * start a new phase, which ends this one. Given only for a ballot cached from an earlier write.
   */
  readonly onOutdated: (() => void) | undefined;
  /**
   * Called with `true` when a decisive request is sent, and with `false` when one is refused. The
   * caller thus knows whether a peer may have stored the record even if no commit follows.
   */
  readonly onDecisive: (mayStore: boolean) => void;
  /**
   * Reports the outcome; `pending` means that all replicas were asked and replies are outstanding.
   *
   * @param stored the replies of the replicas that have already stored the record.
   */
  readonly onOutcome: (outcome: QuorumOutcome, stored: NodeMap<ReplicaReply>) => void;
}

type AcceptRequest = Extract<VoteRequest, { readonly operation: 'accept' }>;

/**
 * The Paxos accept phase for one record and ballot.
 *
 * Once the local vote is durable, a request to a peer whose vote completes a majority is marked
 * decisive. That peer's acceptance chooses the record, so it stores the record without waiting for a
 * commit, which saves a round trip. The remaining replicas receive only the commit.
 *
 * To overlap the two fsyncs, the peer gets the request at once, and again as a decisive one when the
 * local fsync ends. The repetition arrives about when the peer's fsync ends, and needs no other.
 *
 * If the local replica cannot complete a majority with one peer, or either is slow, all are asked.
 */
export class Acceptance {
  readonly #request: AcceptRequest;
  readonly #options: AcceptanceOptions;
  readonly #acceptances: QuorumTally;
  readonly #stored: NodeMap<ReplicaReply>;
  /** The local node first, then the others by distance. */
  #unasked: readonly string[];
  /** The replicas that were sent a decisive request. */
  readonly #decisive: NodeSet;
  /** The peer whose vote is awaited to complete a majority. */
  #partner: string | undefined;
  /** The peer that was asked twice, and the reply that has arrived first. */
  #repeated: { readonly node: string; reply: ReplicaReply | undefined } | undefined;
  #hasAcceptedLocally = false;
  #hasFailedLocally = false;
  #hasReplySinceAsking = false;
  /** Whether the first request is being sent, and only to the local replica. */
  #isAskingLocally = false;

  constructor(request: AcceptRequest, options: AcceptanceOptions) {
    this.#request = request;
    this.#options = options;
    this.#acceptances = options.proposer.propose();
    this.#stored = new NodeMap(options.plan.replicas);
    this.#decisive = new NodeSet(options.plan.replicas);
    this.#unasked = options.acceptors.nodes;
  }

  start(): void {
    const { ballots, strategy, own, acceptors } = this.#options;
    ballots.add(this.#request.ballot, this.#acceptances);
    const mayDecide = acceptors.nodes.includes(own) && this.#nextPartner() !== undefined;
    this.#isAskingLocally = strategy !== 'broadcast' && mayDecide;
    this.#ask(this.#isAskingLocally ? [own] : acceptors.nodes);
  }

  /** Whether `node` and the local replica form a majority. */
  #completesMajority(node: string): boolean {
    const { own, plan } = this.#options;
    return node !== own && isMet(plan.quorums, (each) => each === node || each === own);
  }

  #nextPartner(): string | undefined {
    const candidates = this.#unasked.filter((node) => this.#completesMajority(node));
    return candidates.find(this.#options.isResponsive) ?? candidates[0];
  }

  /**
   * Sends the request to `nodes`. A synchronous reply, which the local replica may give, reaches
   * `#onReply` before `#nextStep` runs. Once another phase has started, `#nextStep` no longer runs
   * and replies go to `#onLateReply`. After the write has ended, replies are dropped.
   */
  #ask(nodes: readonly string[]): void {
    this.#unasked = this.#unasked.filter((node) => !nodes.includes(node));
    this.#hasReplySinceAsking = false;
    const isDecisive = (node: string) => this.#hasAcceptedLocally && this.#completesMajority(node);
    this.#options.acceptors.ask(
      nodes,
      (node) => {
        if (!isDecisive(node)) return this.#request;
        this.#decisive.add(node);
        this.#options.onDecisive(true);
        return { isDecisive: true, ...this.#request };
      },
      (node, reply) => this.#onReply(node, this.#voteOf(node, reply)),
      () => this.#nextStep(),
      (node, reply) => this.#onLateReply(node, this.#voteOf(node, reply)),
    );
  }

  /** A peer that was asked twice votes with the stronger of its replies, once both have arrived. */
  #voteOf(node: string, reply: ReplicaReply): ReplicaReply | undefined {
    const repeated = this.#repeated;
    if (repeated?.node !== node) return reply;
    const first = repeated.reply;
    repeated.reply = reply;
    return first && (strengthOf(first) > strengthOf(reply) ? first : reply);
  }

  #onReply(node: string, reply: ReplicaReply | undefined): void {
    const { acceptors, proposer, isOver, onOutdated } = this.#options;
    this.#hasReplySinceAsking = true;
    if (reply === undefined) return;
    this.#count(node, reply);
    if (reply.outcome !== 'ok') proposer.addRejection(node, acceptors.ballotToExceed(reply));
    // The remaining replicas will never be asked under this ballot.
    if (isOver(reply)) for (const other of this.#unasked) this.#acceptances.fail(other);
    // After a later refusal, such as a failed fsync, another coordinator may have seen the proposal.
    else if (this.#isAskingLocally && isRefusal(reply)) onOutdated?.();
  }

  /** Counts a reply that arrives after another phase has started. It may yet choose the record. */
  #onLateReply(node: string, reply: ReplicaReply | undefined): void {
    if (reply === undefined) return;
    const { ballots, isLateMajorityRelevant, onOutcome } = this.#options;
    const isDecided = !isLateMajorityRelevant() || ballots.fate() === 'chosen';
    this.#count(node, reply);
    if (!isDecided && ballots.fate() === 'chosen') {
      // The ring may have changed since the requests were sent, so their replies are not reused.
      onOutcome('reached', new NodeMap(this.#options.plan.replicas));
    }
  }

  #count(node: string, reply: ReplicaReply): void {
    const { ballots, own, onDecisive } = this.#options;
    if (isRefusal(reply) && this.#decisive.has(node)) onDecisive(false);
    ballots.count(this.#acceptances, node, reply);
    if (reply.outcome === 'ok' && reply.version !== undefined) this.#stored.set(node, reply);
    if (node !== own) return;
    this.#hasAcceptedLocally = reply.outcome === 'ok';
    this.#hasFailedLocally = reply.outcome !== 'ok';
  }

  /**
   * Runs after each batch of requests and each asynchronous reply, while this phase is current.
   * `wakeIn` replaces the phase's only timer, so the hedging delay counts from the latest batch.
   */
  #nextStep(): void {
    this.#isAskingLocally = false;
    const { hedgeAfterMs, proposer, acceptors, onOutcome } = this.#options;
    const outcome = proposer.acceptanceOutcome();
    if (outcome !== 'pending') return onOutcome(outcome, this.#stored);
    const next = this.#nextToAsk();
    if (next.length > 0) this.#ask(next);
    else if (this.#unasked.length === 0) onOutcome(outcome, this.#stored);
    else if (!this.#hasReplySinceAsking)
      acceptors.wakeIn(hedgeAfterMs, () => this.#ask(this.#unasked));
  }

  #nextToAsk(): readonly string[] {
    const { strategy } = this.#options;
    const partner = this.#partner;
    if (this.#hasFailedLocally) return this.#unasked;
    if (partner === undefined || this.#acceptances.hasFailed(partner)) {
      if (!this.#hasAcceptedLocally && strategy === 'sequential') return [];
      this.#partner = this.#nextPartner();
      return this.#partner === undefined ? this.#unasked : [this.#partner];
    }
    const mayRepeat = this.#repeated === undefined && !this.#decisive.has(partner);
    if (!mayRepeat || !this.#hasAcceptedLocally) return [];
    this.#repeated = { node: partner, reply: undefined };
    return [partner];
  }
}

/** Whether the replica has certainly not accepted the request. */
function isRefusal({ outcome }: ReplicaReply): boolean {
  return outcome === 'refused' || outcome === 'preempted';
}

/** Ranks replies: refused, unknown, accepted, stored. */
function strengthOf(reply: ReplicaReply): number {
  if (reply.outcome === 'ok') return reply.version === undefined ? 2 : 3;
  return isRefusal(reply) ? 0 : 1;
}
