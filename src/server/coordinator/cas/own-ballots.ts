import type { QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';

/**
 * The outcome of a proposal under the request's own ballots: `chosen`, `open` (replies are
 * outstanding), `lost` (certainly not chosen) or `unknown`.
 */
export type Fate = 'chosen' | 'open' | 'lost' | 'unknown';

/**
 * Tracks every ballot under which a request has proposed its record. A request may move to a
 * greater ballot before all replies arrive, after a refusal or a ring change. Late replies still
 * count, because a majority under any one ballot chooses the record.
 */
export class OwnBallots {
  readonly #acceptances: QuorumTally[] = [];
  #isUnsure: boolean;

  /** @param isRepeated whether an earlier attempt used ballots that are not tracked here. */
  constructor(isRepeated: boolean) {
    this.#isUnsure = isRepeated;
  }

  add(acceptances: QuorumTally): void {
    this.#acceptances.push(acceptances);
  }

  /** Counts a replica's reply in the tally of one ballot. */
  count(acceptances: QuorumTally, node: string, reply: ReplicaReply): void {
    if (reply.outcome === 'ok') acceptances.succeed(node);
    else acceptances.fail(node);
    // The replica may have accepted even though its reply was lost.
    if (reply.outcome === 'unknown') this.#isUnsure = true;
  }

  fate(): Fate {
    const outcomes = this.#acceptances.map((acceptances) => acceptances.outcome());
    if (outcomes.includes('reached')) return 'chosen';
    if (outcomes.includes('pending')) return 'open';
    return this.#isUnsure ? 'unknown' : 'lost';
  }
}
