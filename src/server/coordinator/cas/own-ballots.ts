import type { Version } from '../../../model/version.ts';
import type { QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';

/**
 * The outcome of a proposal under the request's own ballots: `chosen`, `open` (replies are
 * outstanding) or `unknown`. Another proposer may have completed a proposal whose own ballots failed.
 */
export type Fate = 'chosen' | 'open' | 'unknown';

/** The replies to the accept requests of one ballot. */
interface Votes {
  readonly ballot: Version;
  /** Whether a replica that counts as failed may have accepted, because its reply was lost. */
  hasUnknownReply: boolean;
}

/**
 * Tracks every ballot under which a request has proposed its record. A request may move to a
 * greater ballot before all replies arrive, after a refusal or a ring change. Late replies still
 * count, because a majority under any one ballot chooses the record.
 */
export class OwnBallots {
  readonly #votes = new Map<QuorumTally, Votes>();

  add(ballot: Version, acceptances: QuorumTally): void {
    this.#votes.set(acceptances, { ballot, hasUnknownReply: false });
  }

  /** Counts a replica's reply in the tally of one ballot. */
  count(acceptances: QuorumTally, node: string, reply: ReplicaReply): void {
    if (reply.outcome === 'ok') acceptances.succeed(node);
    else acceptances.fail(node);
    const votes = this.#votes.get(acceptances);
    if (votes !== undefined && reply.outcome === 'unknown') votes.hasUnknownReply = true;
  }

  fate(): Fate {
    const outcomes = [...this.#votes.keys()].map((acceptances) => acceptances.outcome());
    if (outcomes.includes('reached')) return 'chosen';
    return outcomes.includes('pending') ? 'open' : 'unknown';
  }

  /**
   * The ballots that certainly did not choose the record. Only one proposer uses a ballot for a
   * version, so these tallies contain every vote.
   */
  lost(): readonly Version[] {
    return [...this.#votes]
      .filter(([tally, votes]) => tally.outcome() === 'unreachable' && !votes.hasUnknownReply)
      .map(([, { ballot }]) => ballot);
  }
}
