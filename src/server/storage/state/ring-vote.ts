import { mayAccept, mayPromise } from '../../paxos/acceptor.ts';
import { type ReplicaReply, refused } from '../../protocol/replica-messages.ts';
import type { RingVote } from '../../protocol/topology-messages.ts';
import type { StoredRing } from './stored-ring.ts';

/**
 * The Paxos acceptor for ring changes. A vote without a ring is a prepare; one with a ring is an
 * accept. The caller must persist the returned state before it sends the reply.
 *
 * @param epoch the epoch being decided.
 */
export function voteOnRing(
  state: StoredRing,
  epoch: number,
  vote: RingVote,
): { readonly state: StoredRing; readonly reply: ReplicaReply } {
  const { promised, accepted, votesFrom } = state;
  if (votesFrom > epoch) return { state, reply: refused('not-now') };
  const isPrepare = vote.ring === undefined;
  const isAllowed = isPrepare ? mayPromise : mayAccept;
  if (promised !== undefined && !isAllowed(promised, vote.ballot)) {
    return { state, reply: { outcome: 'preempted', promised } };
  }
  return {
    state: { ...state, promised: vote.ballot, accepted: isPrepare ? accepted : vote },
    reply: { outcome: 'ring-promised', accepted },
  };
}
