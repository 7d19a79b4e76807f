import { requiredAcks } from '../../model/consistency-level.ts';
import type { Ring, RingKeeper } from '../../model/ring.ts';
import { laterClock } from '../../model/version.ts';
import { drawId } from '../../runtime/random.ts';
import { Proposer } from '../paxos/proposer.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { QuorumOutcome } from '../protocol/quorum-tally.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import type { RingVote } from '../protocol/topology-messages.ts';

/**
 * Has the nodes of the ring decide on the next one: one decision of Paxos for each epoch. Its voters are the
 * nodes that own tokens, during a change those that did before it.
 *
 * There is no leader. If two nodes propose at once, one ring is decided, and whoever wanted another looks at
 * that one and thinks anew. A node that has decided and dies leaves its ring with a majority, and whoever
 * proposes next finishes the work.
 */
export interface RingProposerContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly replicas: ReplicaDirectory;
}

const answerMsMax = 2_000;

export class RingProposer {
  readonly #context: RingProposerContext;
  /** The greatest clock of a ballot that was in the way. */
  #outvotedAt = 0n;

  constructor(context: RingProposerContext) {
    this.#context = context;
  }

  /**
   * Proposes the ring after the current one; settles when this node has adopted what was decided.
   *
   * @returns whether it is this one. Without a decision it may still become the next ring later.
   */
  async propose(next: Ring): Promise<boolean> {
    const { ring } = this.#context;
    const { epoch, owners } = ring.current;
    const voters = [...new Set(owners)];
    if (next.epoch !== epoch + 1) return false;
    const quorums = [{ nodes: voters, required: requiredAcks('QUORUM', voters.length) }];
    const ballot = await this.#firstBallot(epoch);
    if (ballot === undefined) return false;
    const proposer = new Proposer<RingVote>(ballot, quorums, voters, () => 0);
    const promise = {
      operation: 'promise-ring',
      epoch,
      vote: { ballot, ring: undefined },
    } as const;
    await this.#ask(
      voters,
      promise,
      () => proposer.promiseOutcome(),
      (voter, reply) => {
        if (reply.outcome === 'ring-promised') proposer.addPromise(voter, reply.accepted);
        else proposer.addRefusal(voter);
        if (reply.outcome === 'outvoted') {
          this.#outvotedAt = laterClock(this.#outvotedAt, reply.promised.clock);
        }
      },
    );
    if (proposer.promiseOutcome() !== 'reached') return false;
    // Another ring may be decided already.
    const chosen = proposer.inherited?.ring ?? next;
    const accept = { operation: 'accept-ring', epoch, vote: { ballot, ring: chosen } } as const;
    proposer.propose();
    await this.#ask(
      voters,
      accept,
      () => proposer.acceptanceOutcome(),
      (voter, reply) => {
        if (reply.outcome === 'ring-promised') proposer.addAcceptance(voter);
        else proposer.addRejection(voter);
      },
    );
    if (proposer.acceptanceOutcome() !== 'reached') return false;
    await ring.adopt(chosen);
    return chosen === next;
  }

  /**
   * A ballot that nobody has used before. Those of this node are on its disk; if it has lost that, and has no
   * vote yet, the ballot gets a name of its own. Only the votes of those that own tokens are counted.
   */
  async #firstBallot(epoch: number): Promise<RingVote['ballot'] | undefined> {
    const { node, random } = this.#context;
    for (let clock = this.#outvotedAt + 1n; ; ) {
      const ballot = { clock, node };
      const vote = { ballot, ring: undefined };
      const reply = await this.#askOne(node, { operation: 'promise-ring', epoch, vote });
      if (reply.outcome === 'ring-promised') return { clock: clock + 1n, node };
      if (reply.outcome === 'refused' && reply.reason === 'not-now') {
        return { clock, node: drawId(random) };
      }
      if (reply.outcome !== 'outvoted') return undefined;
      clock = reply.promised.clock + 1n;
    }
  }

  #askOne(node: string, request: ReplicaRequest): Promise<ReplicaReply> {
    const { clock, replicas } = this.#context;
    const deadlineMs = clock.monotonicMs() + answerMsMax;
    return new Promise((resolve) => replicas.clientOf(node).send(request, deadlineMs, resolve));
  }

  /** Asks all; settles as soon as the outcome is clear. */
  #ask(
    voters: readonly string[],
    request: ReplicaRequest,
    outcome: () => QuorumOutcome,
    onReply: (voter: string, reply: ReplicaReply) => void,
  ): Promise<void> {
    return new Promise((resolve) => {
      for (const voter of voters) {
        void this.#askOne(voter, request).then((reply) => {
          // Answers that come later are to another question by then.
          if (outcome() !== 'pending') return;
          onReply(voter, reply);
          if (outcome() !== 'pending') resolve();
        });
      }
    });
  }
}
