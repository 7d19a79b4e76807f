import type { QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';

/**
 * What became of a record that a request has had replicas accept, as far as its own ballots go: it was chosen;
 * some have not answered yet; it was not chosen; or nobody here can tell.
 */
export type Fate = 'chosen' | 'open' | 'lost' | 'unknown';

/**
 * The ballots under which a request has had replicas accept its record. A request goes on to a greater ballot
 * before all have answered: where one refuses and another is slow, or the ring changes. What comes late still
 * counts, since a record that a majority has accepted under one ballot is chosen.
 */
export class OwnBallots {
  readonly #acceptances: QuorumTally[] = [];
  #isUnsure: boolean;

  /** @param isRepeated whether an earlier try had ballots of its own. */
  constructor(isRepeated: boolean) {
    this.#isUnsure = isRepeated;
  }

  add(acceptances: QuorumTally): void {
    this.#acceptances.push(acceptances);
  }

  /** Counts the answer of a replica to one of them. */
  count(acceptances: QuorumTally, node: string, reply: ReplicaReply): void {
    if (reply.outcome === 'ok') acceptances.succeed(node);
    else acceptances.fail(node);
    // It may have accepted before it fell silent.
    if (reply.outcome === 'unknown') this.#isUnsure = true;
  }

  /** What is known by now. */
  fate(): Fate {
    const outcomes = this.#acceptances.map((acceptances) => acceptances.outcome());
    if (outcomes.includes('reached')) return 'chosen';
    if (outcomes.includes('pending')) return 'open';
    return this.#isUnsure ? 'unknown' : 'lost';
  }
}
