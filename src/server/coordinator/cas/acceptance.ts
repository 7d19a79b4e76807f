import type { Version } from '../../../model/version.ts';
import type { Proposer } from '../../paxos/proposer.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import type { Proposal, VoteRequest } from '../../protocol/paxos-messages.ts';
import { isMet, type QuorumOutcome, type QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';
import type { AcceptorGroup } from './acceptor-group.ts';
import type { OwnBallots } from './own-ballots.ts';

/** The inputs and callbacks of an {@link Acceptance}. */
export interface AcceptanceOptions {
  /** The local node's name. */
  readonly own: string;
  readonly plan: ReplicaPlan;
  readonly acceptors: AcceptorGroup;
  /** How long to wait for a single replica before asking all of them. */
  readonly hedgeAfterMs: number;
  readonly proposer: Proposer<Proposal>;
  /**
   * Whether the ballot is cached and the key appears uncontended. Otherwise another write may soon
   * supersede the record.
   */
  readonly isUncontended: boolean;
  /** The earlier ballots under which this record was proposed. */
  readonly ballots: OwnBallots;
  /** Whether the reply aborts this phase because the key's replicas have changed. */
  readonly isOver: (reply: ReplicaReply) => boolean;
  /** Whether the request is still bound to this record, so that a late majority completes it. */
  readonly isLateMajorityRelevant: () => boolean;
  /** Called with `true` when a decisive request is sent, and with `false` when one is refused. */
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
 * With a cached ballot and no contention, the local replica accepts first. If one more vote then
 * makes a majority, only the nearest other replica is asked, and its request is marked decisive:
 * its acceptance chooses the record, so it stores the record without waiting for a commit. The
 * remaining replicas receive only the commit. If this fast path is unavailable, fails or is slow,
 * all replicas are asked, and each request that would complete a majority is decisive.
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
  #hasAcceptedLocally = false;
  #hasReplySinceAsking = false;

  constructor(request: AcceptRequest, options: AcceptanceOptions) {
    this.#request = request;
    this.#options = options;
    this.#acceptances = options.proposer.propose();
    this.#stored = new NodeMap(options.plan.replicas);
    this.#decisive = new NodeSet(options.plan.replicas);
    this.#unasked = options.acceptors.nodes;
  }

  start(): void {
    const { ballots, isUncontended, own, acceptors } = this.#options;
    ballots.add(this.#acceptances);
    const mayDecide =
      acceptors.nodes.includes(own) &&
      acceptors.nodes.some((node) => this.#completesMajority(node));
    this.#ask(isUncontended && mayDecide ? [own] : acceptors.nodes);
  }

  /** Whether `node` and the local replica form a majority. */
  #completesMajority(node: string): boolean {
    const { own, plan } = this.#options;
    return node !== own && isMet(plan.quorums, (each) => each === node || each === own);
  }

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
      (node, reply) => this.#onReply(node, reply),
      () => this.#nextStep(),
      (node, reply) => this.#onLateReply(node, reply),
    );
  }

  #onReply(node: string, reply: ReplicaReply): void {
    const { proposer, isOver } = this.#options;
    this.#count(node, reply);
    this.#hasReplySinceAsking = true;
    if (reply.outcome !== 'ok') proposer.addRejection(node, promisedIn(reply));
    // The remaining replicas will never be asked under this ballot.
    if (isOver(reply)) for (const other of this.#unasked) this.#acceptances.fail(other);
  }

  #onLateReply(node: string, reply: ReplicaReply): void {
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
    const isRefused = reply.outcome === 'refused' || reply.outcome === 'preempted';
    if (isRefused && this.#decisive.has(node)) onDecisive(false);
    ballots.count(this.#acceptances, node, reply);
    if (reply.outcome !== 'ok') return;
    if (node === own) this.#hasAcceptedLocally = true;
    if (reply.version !== undefined) this.#stored.set(node, reply);
  }

  /** Runs after each batch of requests and after each reply. */
  #nextStep(): void {
    const { hedgeAfterMs, proposer, acceptors, onOutcome } = this.#options;
    const outcome = proposer.acceptanceOutcome();
    const next = this.#hasAcceptedLocally
      ? this.#unasked.find((node) => this.#completesMajority(node))
      : undefined;
    if (outcome !== 'pending' || this.#unasked.length === 0) onOutcome(outcome, this.#stored);
    else if (!this.#hasReplySinceAsking)
      acceptors.wakeIn(hedgeAfterMs, () => this.#ask(this.#unasked));
    else this.#ask(next === undefined ? this.#unasked : [next]);
  }
}

/** The ballot that preempted the request, if any. */
export function promisedIn(reply: ReplicaReply): Version | undefined {
  return reply.outcome === 'preempted' ? reply.promised : undefined;
}
