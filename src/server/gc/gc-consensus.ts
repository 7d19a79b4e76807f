/**
 * Paxos on whether a tombstone GC round commits or aborts.
 *
 * In a round, each replica first closes a timestamp: it refuses new records below it. "Commit" raises the
 * GC threshold, below which tombstones may be purged, to that timestamp; "abort" reopens it. In between, a
 * replica cannot create keys. With a plain two-phase commit, a crash in that window blocks creates until
 * every replica is back. Here any majority of the replicas can decide.
 *
 * Only the round's leader introduces "commit", under the first ballot, once all replicas hold the
 * same records below the closed timestamp. A recovering replica proposes the outcome accepted under
 * the highest ballot, or "abort" if there is none. An acceptor that has no state for a round
 * abstains, so state can be deleted at any time without affecting safety.
 *
 * Invariant: at most one outcome is chosen for a round. See docs/adr/0022-gc-consensus.md.
 */

import { assert } from '../../base/assert.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { GcVoteRequest } from '../protocol/gc-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { type ReplicaReply, refused } from '../protocol/replica-messages.ts';
import type { GcVote, GcVotes } from '../storage/state/gc-votes.ts';

interface ProposerContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
}

type VoteReply = Extract<ReplicaReply, { readonly outcome: 'gc-vote' }>;

/** No lower ballot exists, so the leader needs no promises. */
const leaderBallot = 1n;

/** Handles a promise or accept request, and resolves once it is durable. @throws StorageError. */
export async function castVote(votes: GcVotes, request: GcVoteRequest): Promise<ReplicaReply> {
  const { operation, round, clock: ballot } = request;
  const before = votes.get(round);
  if (before === undefined || ballot < before.promised) return refused('not-now');
  const outcome = { accepted: ballot, isCommit: operation === 'gc-commit' };
  const vote = { ...before, promised: ballot, ...(operation !== 'gc-promise' && outcome) };
  await votes.set(vote);
  return { outcome: 'gc-vote', ballot: vote.accepted, isCommit: vote.isCommit };
}

/**
 * Whether an acceptor knows from its own vote that the round commits. The leader accepts before it
 * asks the others, so with up to three replicas a second vote is a majority.
 */
export function isDecisiveCommit({ acceptors, accepted }: GcVote, node: string): boolean {
  return accepted === leaderBallot && node !== acceptors[0] && acceptors.length <= 3;
}

/** Proposes "commit" as the round's leader. @returns whether it is known to be chosen. */
export async function proposeCommit(
  context: ProposerContext,
  round: bigint,
  acceptors: readonly string[],
): Promise<boolean> {
  assert(acceptors[0] === context.node, 'only the leader proposes without promises');
  const request = { operation: 'gc-commit', round, clock: leaderBallot } as const;
  return (await askMajority(context, acceptors, request)) !== undefined;
}

/** Runs one ballot for an interrupted round; `undefined` if it was preempted or had no majority. */
export async function recoverOutcome(
  context: ProposerContext,
  { round, acceptors, promised }: GcVote,
): Promise<'commit' | 'abort' | undefined> {
  // Each acceptor owns one residue class of ballots above the leader's.
  const count = BigInt(acceptors.length);
  const clock = (promised / count + 2n) * count + BigInt(acceptors.indexOf(context.node));
  assert(clock > promised, 'a recovery ballot exceeds the local promise');
  const promises = await askMajority(context, acceptors, {
    operation: 'gc-promise',
    round,
    clock,
  });
  if (promises === undefined) return undefined;
  const latest = promises.reduce((left, right) => (left.ballot < right.ballot ? right : left));
  const outcome = latest.isCommit ? 'commit' : 'abort';
  const request = { operation: `gc-${outcome}`, round, clock } as const;
  return (await askMajority(context, acceptors, request)) && outcome;
}

/** Asks the local acceptor first, so that a restart never reuses a ballot. */
async function askMajority(
  context: ProposerContext,
  acceptors: readonly string[],
  request: GcVoteRequest,
): Promise<readonly VoteReply[] | undefined> {
  const own = await askReplica(context, context.node, request);
  if (own.outcome !== 'gc-vote') return undefined;
  const votes = [own];
  const others = acceptors.filter(
    (node) => node !== context.node && context.replicas.servesReads(node),
  );
  return new Promise((resolve) => {
    let pending = others.length;
    const decide = () => {
      if (votes.length > acceptors.length / 2) resolve(votes);
      else if (pending === 0) resolve(undefined);
    };
    for (const node of others) {
      void askReplica(context, node, request).then((reply) => {
        pending--;
        if (reply.outcome === 'gc-vote') votes.push(reply);
        decide();
      });
    }
    decide();
  });
}
