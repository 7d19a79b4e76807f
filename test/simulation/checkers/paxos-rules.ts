/**
 * Checks the rules from which the safety of Paxos follows, for one key, ring epoch or GC round.
 *
 * 1. An acceptor votes for no ballot below one that it has promised from the same disk.
 * 2. A promise reports the acceptor's latest vote, unless its slot has passed.
 * 3. A proposal follows the promises of a quorum, none of which rules out its value.
 * 4. A ballot has one value for a slot, and a chosen value is that of every higher ballot.
 * 5. Only a value that a quorum has accepted under one ballot takes effect.
 */
import { compareVersions, formatVersion, type Version } from '../../../src/model/version.ts';

export interface Vote {
  readonly ballot: Version;
  /** The version of a key that is being decided; `undefined` if there is only one decision. */
  readonly slot?: Version | undefined;
  readonly value: string;
}

/** What an acceptor reports with a promise. */
export interface Report {
  readonly vote: Vote | undefined;
  /** The newest slot that has passed at the acceptor. */
  readonly passed?: Version | undefined;
}

export type IsQuorum = (has: (node: string) => boolean) => boolean;

/** One value under one ballot. */
interface Tally extends Vote {
  readonly isQuorum: IsQuorum;
  readonly acknowledged: Set<string>;
  readonly durable: Set<string>;
}

export class PaxosRules {
  /** By disk. */
  readonly #promised = new Map<string, Version>();
  /** By copy. */
  readonly #latestVotes = new Map<string, Vote>();
  /** By ballot, then by node. */
  readonly #reports = new Map<string, Map<string, Report>>();
  /** By slot. */
  readonly #tallies = new Map<string, Tally[]>();

  /** The highest ballot that a disk has promised or accepted in a reply. */
  promisedBy(disk: string): Version | undefined {
    return this.#promised.get(disk);
  }

  latestVoteOf(copy: string): Vote | undefined {
    return this.#latestVotes.get(copy);
  }

  /** Exempts a copy from rule 2 for its earlier votes. */
  forget(copy: string): void {
    this.#latestVotes.delete(copy);
  }

  /**
   * Call when a prepare or an accept reaches an acceptor.
   *
   * @param copy the acceptor's votes. It may drop them and keep its disk.
   * @returns functions for a successful reply, each of which returns the violation of rule 1 or 2, if any.
   */
  beginReply(node: string, disk: string, copy: string, ballot: Version) {
    const [promised, latest] = [this.#promised.get(disk), this.#latestVotes.get(copy)];
    const checkBallot = () => {
      if (compareVersions(ballot, this.#promised.get(disk)) > 0) this.#promised.set(disk, ballot);
      if (compareVersions(ballot, promised) >= 0) return undefined;
      return `votes for ballot ${formatVersion(ballot)} after ballot ${formatVersion(promised)}`;
    };
    const addPromise = (report: Report) => {
      const reports = this.#reports.get(formatVersion(ballot)) ?? new Map<string, Report>();
      this.#reports.set(formatVersion(ballot), reports);
      if (!reports.has(node)) reports.set(node, report);
      const isOmitted = latest && this.#latestVotes.has(copy) && !covers(report, latest);
      return checkBallot() ?? (isOmitted ? `omits its vote for ${describe(latest)}` : undefined);
    };
    const addVote = (vote: Vote) => {
      const tally = this.#tallyOf(vote);
      tally?.acknowledged.add(node);
      if (compareVotes(vote, this.#latestVotes.get(copy)) > 0) this.#latestVotes.set(copy, vote);
      const isDurable = tally?.durable.has(node) ?? true;
      const early = isDurable ? undefined : `accepts ${describe(vote)} before that is durable`;
      return checkBallot() ?? early ?? (tally && this.#conflictWith(tally));
    };
    return { addPromise, addVote };
  }

  /**
   * Call when an accept reaches an acceptor.
   *
   * @param needsPromises `false` for a ballot below which there is no other.
   * @returns the violation of rule 3 or 4, if any.
   */
  addProposal(vote: Vote, isQuorum: IsQuorum, needsPromises = true): string | undefined {
    if (this.#tallyOf(vote) !== undefined) return undefined;
    const tallies = this.#tallies.get(formatVersion(vote.slot)) ?? [];
    const tally = {
      ...vote,
      isQuorum,
      acknowledged: new Set<string>(),
      durable: new Set<string>(),
    };
    this.#tallies.set(formatVersion(vote.slot), [...tallies, tally]);
    if (needsPromises && !this.#isPermitted(vote, isQuorum))
      return `is asked to accept ${describe(vote)}, which the promises of no quorum allow`;
    return this.#conflictWith(tally);
  }

  /** Call when an acceptor has stored a vote. */
  addDurable(node: string, vote: Vote): void {
    this.#tallyOf(vote)?.durable.add(node);
  }

  /** Whether any value has been proposed for a slot. */
  isProposed(slot?: Version): boolean {
    return this.#tallies.has(formatVersion(slot));
  }

  /** Whether a quorum has acknowledged any value for a slot. */
  isDecided(slot?: Version): boolean {
    return (this.#tallies.get(formatVersion(slot)) ?? []).some((tally) =>
      tally.isQuorum((node) => tally.acknowledged.has(node)),
    );
  }

  /** Whether a value may take effect, according to rule 5. */
  isChosen(value: string, slot?: Version): boolean {
    return (this.#tallies.get(formatVersion(slot)) ?? []).some(
      (tally) => tally.value === value && tally.isQuorum((node) => tally.durable.has(node)),
    );
  }

  #tallyOf({ ballot, slot, value }: Vote): Tally | undefined {
    return this.#tallies
      .get(formatVersion(slot))
      ?.find((tally) => tally.value === value && compareVersions(tally.ballot, ballot) === 0);
  }

  /** The proposer may have heard any quorum of the promises that were sent. */
  #isPermitted({ ballot, slot, value }: Vote, isQuorum: IsQuorum): boolean {
    const reports = this.#reports.get(formatVersion(ballot)) ?? new Map<string, Report>();
    const isRival = (vote: Vote) => compareVersions(vote.slot, slot) === 0 && vote.value !== value;
    const others = [...reports.values()].flatMap(({ vote }) =>
      vote && !isRival(vote) ? vote : [],
    );
    return isQuorum((node) => {
      const report = reports.get(node);
      if (report === undefined || (slot && compareVersions(report.passed, slot) >= 0)) return false;
      const { vote } = report;
      return !vote || !isRival(vote) || others.some((other) => compareVotes(other, vote) > 0);
    });
  }

  /** A contended slot can have thousands of ballots, so only the tally that has changed is compared. */
  #conflictWith(changed: Tally): string | undefined {
    for (const other of this.#tallies.get(formatVersion(changed.slot)) ?? []) {
      if (other.value === changed.value) continue;
      const order = compareVersions(other.ballot, changed.ballot);
      const [first, rival] = order <= 0 ? [other, changed] : [changed, other];
      if (order === 0 || first.isQuorum((node) => first.acknowledged.has(node)))
        return `is asked to accept ${describe(rival)} despite ${describe(first)}`;
    }
    return undefined;
  }
}

/** Whether a report shows a vote, a later one, or that its slot has passed. */
export function covers({ vote, passed }: Report, earlier: Vote): boolean {
  const hasPassed = earlier.slot !== undefined && compareVersions(passed, earlier.slot) >= 0;
  return hasPassed || compareVotes(earlier, vote) <= 0;
}

function compareVotes(left: Vote, right: Vote | undefined): number {
  return compareVersions(left.ballot, right?.ballot) || compareVersions(left.slot, right?.slot);
}

function describe({ ballot, slot, value }: Vote): string {
  const version = slot === undefined ? '' : ` as ${formatVersion(slot)}`;
  return `${value}${version} under ballot ${formatVersion(ballot)}`;
}
