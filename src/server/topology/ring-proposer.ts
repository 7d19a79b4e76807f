import type { Execution } from '../../base/execution.ts';
import { reached } from '../../base/rare-paths.ts';
import { requiredAcks } from '../../model/consistency-level.ts';
import type { Ring, RingKeeper } from '../../model/ring.ts';
import { laterClock } from '../../model/version.ts';
import { drawId } from '../../runtime/random.ts';
import { Proposer } from '../paxos/proposer.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { QuorumOutcome } from '../protocol/quorum-tally.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import type { RingVote } from '../protocol/topology-messages.ts';

/** Dependencies of {@link RingProposer}. */
export interface RingProposerContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly replicas: ReplicaDirectory;
}

const responseTimeoutMs = 2_000;

/**
 * Decides the next ring by single-decree Paxos, one instance per epoch. The acceptors are the token
 * owners; during a change, the owners from before it.
 *
 * There is no leader. If two nodes propose concurrently, one ring is chosen and the other node
 * recomputes its proposal from it. If a proposer fails after a majority has accepted its ring, the
 * next proposer completes the decision.
 */
export class RingProposer {
  readonly #context: RingProposerContext;
  /** The highest ballot clock that has preempted this proposer. */
  #preemptedAt = 0n;

  constructor(context: RingProposerContext) {
    this.#context = context;
  }

  /**
   * Proposes the successor of the current ring, and adopts whichever ring is chosen.
   *
   * @param execution learns when the acceptors are asked to accept `next`.
   * @returns whether `next` was chosen. After an inconclusive round it may still be chosen later.
   */
  async propose(next: Ring, execution?: Execution): Promise<boolean> {
    const { ring } = this.#context;
    const { epoch, owners } = ring.current;
    const acceptors = [...new Set(owners)];
    if (next.epoch !== epoch + 1) return false;
    const quorums = [{ nodes: acceptors, required: requiredAcks('QUORUM', acceptors.length) }];
    const ballot = await this.#freshBallot(epoch);
    if (ballot === undefined) return false;
    const proposer = new Proposer<RingVote>(ballot, quorums, acceptors, () => 0);
    const promise = {
      operation: 'promise-ring',
      epoch,
      vote: { ballot, ring: undefined },
    } as const;
    await this.#broadcast(
      acceptors,
      promise,
      () => proposer.promiseOutcome(),
      (acceptor, reply) => {
        if (reply.outcome === 'ring-promised') proposer.addPromise(acceptor, reply.accepted);
        else proposer.addRefusal(acceptor);
        if (reply.outcome === 'preempted') {
          this.#preemptedAt = laterClock(this.#preemptedAt, reply.promised.clock);
        }
      },
    );
    if (proposer.promiseOutcome() !== 'reached') return false;
    // A previously accepted ring may already be chosen, so it takes precedence.
    const chosen = proposer.inherited?.ring ?? next;
    if (chosen === next) execution?.noteEffect();
    else reached('ring: proposer inherits a ring');
    const accept = { operation: 'accept-ring', epoch, vote: { ballot, ring: chosen } } as const;
    proposer.propose();
    await this.#broadcast(
      acceptors,
      accept,
      () => proposer.acceptanceOutcome(),
      (acceptor, reply) => {
        if (reply.outcome === 'ring-promised') proposer.addAcceptance(acceptor);
        else proposer.addRejection(acceptor);
      },
    );
    if (proposer.acceptanceOutcome() !== 'reached') return false;
    await ring.adopt(chosen);
    return chosen === next;
  }

  /**
   * Returns a ballot that has never been used, even before a restart. The local acceptor reserves a clock by
   * durably promising it, whether or not this node owns tokens. The ballot has the next clock, because
   * that acceptor would refuse to promise the same ballot again in the prepare phase. A node that lost
   * its disk and cannot vote yet (`not-now`) uses a random id instead of its name.
   *
   * @returns `undefined` if the local acceptor fails otherwise, for example because the epoch has passed.
   */
  async #freshBallot(epoch: number): Promise<RingVote['ballot'] | undefined> {
    const { node, random } = this.#context;
    for (let clock = this.#preemptedAt + 1n; ;) {
      const ballot = { clock, node };
      const vote = { ballot, ring: undefined };
      const reply = await this.#send(node, { operation: 'promise-ring', epoch, vote });
      if (reply.outcome === 'ring-promised') return { clock: clock + 1n, node };
      if (reply.outcome === 'refused' && reply.reason === 'not-now') {
        return { clock, node: drawId(random) };
      }
      if (reply.outcome !== 'preempted') return undefined;
      clock = reply.promised.clock + 1n;
    }
  }

  #send(node: string, request: ReplicaRequest): Promise<ReplicaReply> {
    return askReplica(this.#context, node, request, 'urgent', responseTimeoutMs);
  }

  /** Sends a request to all acceptors and resolves as soon as the outcome is known. */
  #broadcast(
    acceptors: readonly string[],
    request: ReplicaRequest,
    outcome: () => QuorumOutcome,
    onReply: (acceptor: string, reply: ReplicaReply) => void,
  ): Promise<void> {
    return new Promise((resolve) => {
      for (const acceptor of acceptors) {
        void this.#send(acceptor, request).then((reply) => {
          // Ignore late responses: the proposer has moved on to the next phase.
          if (outcome() !== 'pending') return;
          onReply(acceptor, reply);
          if (outcome() !== 'pending') resolve();
        });
      }
    });
  }
}
