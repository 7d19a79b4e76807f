import { assert } from '../../base/assert.ts';
import { newerVersion, type Version } from '../../model/version.ts';
import { type Quorum, type QuorumOutcome, QuorumTally } from '../protocol/quorum-tally.ts';
import { type Accepted, isSucceededBy, type ValueOrder } from './acceptor.ts';

/** Counts the promises and then the acceptances of one ballot. Pure: the caller does the I/O. */
export class Proposer<Value extends Accepted> {
  readonly ballot: Version;
  readonly #acceptors: readonly string[];
  readonly #quorums: readonly Quorum[];
  readonly #order: ValueOrder<Value>;
  readonly #promises: QuorumTally;
  #acceptances: QuorumTally;
  #latest: Value | undefined;
  #greaterBallot: Version | undefined;

  /**
   * @param quorums the votes required in each phase; each must be at least a majority.
   * @param acceptors the nodes that are asked to vote.
   */
  constructor(
    ballot: Version,
    quorums: readonly Quorum[],
    acceptors: readonly string[],
    order: ValueOrder<Value>,
  ) {
    this.ballot = ballot;
    this.#acceptors = acceptors;
    this.#quorums = quorums;
    this.#order = order;
    this.#promises = new QuorumTally(quorums, acceptors);
    this.#acceptances = new QuorumTally(quorums, acceptors);
  }

  /** Records a promise, with the value that the acceptor had accepted. */
  addPromise(acceptor: string, accepted: Value | undefined): void {
    this.#promises.succeed(acceptor);
    if (accepted !== undefined && isSucceededBy(this.#latest, accepted, this.#order)) {
      this.#latest = accepted;
    }
  }

  /** Records a failed prepare. @param promised the preempting ballot, if any. */
  addRefusal(acceptor: string, promised?: Version): void {
    this.#promises.fail(acceptor);
    this.#greaterBallot = newerVersion(this.#greaterBallot, promised);
  }

  promiseOutcome(): QuorumOutcome {
    return this.#promises.outcome();
  }

  /**
   * The value that may already be chosen. The caller must propose it unless its decision is known
   * to be complete. Valid only once a quorum has promised.
   */
  get inherited(): Value | undefined {
    assert(this.promiseOutcome() === 'reached', 'a value is inherited from a quorum of promises');
    return this.#latest;
  }

  /**
   * Starts counting acceptances for the next value under this ballot.
   *
   * @returns the tally, which can still count late replies after another call.
   */
  propose(): QuorumTally {
    this.#acceptances = new QuorumTally(this.#quorums, this.#acceptors);
    return this.#acceptances;
  }

  addAcceptance(acceptor: string): void {
    this.#acceptances.succeed(acceptor);
  }

  /** An acceptor has not accepted the value. */
  addRejection(acceptor: string, promised?: Version): void {
    this.#acceptances.fail(acceptor);
    this.#greaterBallot = newerVersion(this.#greaterBallot, promised);
  }

  /** `reached` means that the value is chosen. */
  acceptanceOutcome(): QuorumOutcome {
    return this.#acceptances.outcome();
  }

  /** Whether an acceptor has refused the ballot or the value. */
  get isOpposed(): boolean {
    return this.#promises.failed + this.#acceptances.failed > 0;
  }

  /** The greatest preempting ballot, which the next ballot must exceed. */
  get greaterBallot(): Version | undefined {
    return this.#greaterBallot;
  }
}
