import { newerVersion, type Version } from '../../model/version.ts';
import { type Quorum, type QuorumOutcome, QuorumTally } from '../protocol/quorum-tally.ts';
import { type Accepted, isSucceededBy, type ValueOrder } from './acceptor.ts';

/** One ballot of a proposer: counts promises, then acceptances. Pure: a shell sends and waits. */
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
   * @param quorums how many acceptors must promise and accept: a majority of all at least.
   * @param acceptors those that are asked.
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

  /** An acceptor has promised the ballot, and tells what it has accepted. */
  addPromise(acceptor: string, accepted: Value | undefined): void {
    this.#promises.succeed(acceptor);
    if (accepted !== undefined && isSucceededBy(this.#latest, accepted, this.#order)) {
      this.#latest = accepted;
    }
  }

  /** An acceptor has not promised the ballot. @param promised a greater one that is in the way. */
  addRefusal(acceptor: string, promised?: Version): void {
    this.#promises.fail(acceptor);
    this.#greaterBallot = newerVersion(this.#greaterBallot, promised);
  }

  promiseOutcome(): QuorumOutcome {
    return this.#promises.outcome();
  }

  /**
   * The value that may be chosen already, and has to be proposed unless its decision is known to be
   * over; `undefined` if there is none. Only valid once enough have promised.
   */
  get inherited(): Value | undefined {
    return this.#latest;
  }

  /**
   * Begins to count acceptances of a value, the first or the next under this ballot.
   *
   * @returns that count, which outlives the next one.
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

  /** The greatest ballot that was in the way: the next has to be greater. */
  get greaterBallot(): Version | undefined {
    return this.#greaterBallot;
  }
}
