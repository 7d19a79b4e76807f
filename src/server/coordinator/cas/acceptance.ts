import type { Version } from '../../../model/version.ts';
import type { Proposer } from '../../paxos/proposer.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import type { Proposal, VoteRequest } from '../../protocol/paxos-messages.ts';
import { isMet, type QuorumOutcome, type QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';
import type { AcceptorGroup } from './acceptor-group.ts';
import type { OwnBallots } from './own-ballots.ts';

/**
 * Has the replicas accept a record under a ballot.
 *
 * Where the ballot of the last write still stands, this node's own replica goes first. If one more makes a
 * majority then, only the nearest other one is asked next, and told that its vote decides: once it has accepted
 * the record, the record is chosen, so it stores it at once. Nobody has to tell it to, and the other replicas
 * only have to store the record. All are asked where that is not possible, fails, or takes long.
 */
export interface AcceptanceOptions {
  /** This node. */
  readonly own: string;
  readonly plan: ReplicaPlan;
  readonly voters: AcceptorGroup;
  /** How long one replica may take before all are asked. */
  readonly patienceMs: number;
  readonly proposer: Proposer<Proposal>;
  /** Whether nobody else has written the key since this node did: else something may soon overtake the record. */
  readonly isAlone: boolean;
  /** Under which the same record was proposed before. */
  readonly ballots: OwnBallots;
  /** @returns whether the reply is the end of this: the key has other replicas by now. */
  readonly isOver: (reply: ReplicaReply) => boolean;
  /** Whether it still matters that a majority has accepted, when another question has begun. */
  readonly isLateOfUse: () => boolean;
  /** A replica is asked that may store the record at once, or (`false`) has refused to. */
  readonly onDecisive: (mayStore: boolean) => void;
  /**
   * Tells what came of it; `pending` if all have been asked, and more answers may change that.
   *
   * @param stored by node what was said by those that have stored the record.
   */
  readonly onOutcome: (outcome: QuorumOutcome, stored: NodeMap<ReplicaReply>) => void;
}

type AcceptRequest = Extract<VoteRequest, { readonly operation: 'accept' }>;

export class Acceptance {
  readonly #request: AcceptRequest;
  readonly #options: AcceptanceOptions;
  readonly #acceptances: QuorumTally;
  readonly #stored: NodeMap<ReplicaReply>;
  /** Those that have not been asked yet, this node first, the others by their distance. */
  #left: readonly string[];
  /** Those that were told that their votes decide. */
  readonly #decisive: NodeSet;
  #hasOwn = false;
  #isAnswered = false;

  constructor(request: AcceptRequest, options: AcceptanceOptions) {
    this.#request = request;
    this.#options = options;
    this.#acceptances = options.proposer.propose();
    this.#stored = new NodeMap(options.plan.replicas);
    this.#decisive = new NodeSet(options.plan.replicas);
    this.#left = options.voters.nodes;
  }

  start(): void {
    const { ballots, isAlone, own, voters } = this.#options;
    ballots.add(this.#acceptances);
    const mayDecide =
      voters.nodes.includes(own) && voters.nodes.some((node) => this.#decides(node));
    this.#ask(isAlone && mayDecide ? [own] : voters.nodes);
  }

  /** Whether a replica makes a majority together with this node's own. */
  #decides(node: string): boolean {
    const { own, plan } = this.#options;
    return node !== own && isMet(plan.quorums, (each) => each === node || each === own);
  }

  #ask(nodes: readonly string[]): void {
    this.#left = this.#left.filter((node) => !nodes.includes(node));
    this.#isAnswered = false;
    const isDecisive = (node: string) => this.#hasOwn && this.#decides(node);
    this.#options.voters.ask(
      nodes,
      (node) => {
        if (!isDecisive(node)) return this.#request;
        this.#decisive.add(node);
        this.#options.onDecisive(true);
        return { isDecisive: true, ...this.#request };
      },
      (node, reply) => this.#take(node, reply),
      () => this.#decide(),
      (node, reply) => this.#takeLate(node, reply),
    );
  }

  #take(node: string, reply: ReplicaReply): void {
    const { proposer, isOver } = this.#options;
    this.#count(node, reply);
    this.#isAnswered = true;
    if (reply.outcome !== 'ok') proposer.addRejection(node, promisedIn(reply));
    // Nobody else will be asked under this ballot.
    if (isOver(reply)) for (const other of this.#left) this.#acceptances.fail(other);
  }

  #takeLate(node: string, reply: ReplicaReply): void {
    const { ballots, isLateOfUse, onOutcome } = this.#options;
    const isDecided = !isLateOfUse() || ballots.fate() === 'chosen';
    this.#count(node, reply);
    if (!isDecided && ballots.fate() === 'chosen') {
      // What they stored for a former question may not count for the ring of this one.
      onOutcome('reached', new NodeMap(this.#options.plan.replicas));
    }
  }

  #count(node: string, reply: ReplicaReply): void {
    const { ballots, own, onDecisive } = this.#options;
    const isRefused = reply.outcome === 'refused' || reply.outcome === 'outvoted';
    if (isRefused && this.#decisive.has(node)) onDecisive(false);
    ballots.count(this.#acceptances, node, reply);
    if (reply.outcome !== 'ok') return;
    if (node === own) this.#hasOwn = true;
    if (reply.version !== undefined) this.#stored.set(node, reply);
  }

  #decide(): void {
    const { patienceMs, proposer, voters, onOutcome } = this.#options;
    const outcome = proposer.acceptanceOutcome();
    const next = this.#hasOwn ? this.#left.find((node) => this.#decides(node)) : undefined;
    if (outcome !== 'pending' || this.#left.length === 0) onOutcome(outcome, this.#stored);
    else if (!this.#isAnswered) voters.wakeIn(patienceMs, () => this.#ask(this.#left));
    else this.#ask(next === undefined ? this.#left : [next]);
  }
}

/** The greater ballot that a replica has promised, if that is why it refuses. */
export function promisedIn(reply: ReplicaReply): Version | undefined {
  return reply.outcome === 'outvoted' ? reply.promised : undefined;
}
