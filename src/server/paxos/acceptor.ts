import { compareVersions, type Version } from '../../model/version.ts';

/**
 * Paxos for one decision (Lamport, "Paxos Made Simple", 2001), as pure functions: how several nodes
 * choose one value although any of them may fail, and messages come late, twice or never. It knows
 * neither what is decided nor how nodes talk.
 *
 * A proposer takes a **ballot**, a number that nobody else has, and asks all acceptors to promise it.
 * An acceptor promises if it has promised no greater one, and tells what it has accepted. Once a
 * majority has promised, the proposer asks to accept a value: the one accepted under the greatest
 * ballot that it was told, and its own only if there was none. A value that a majority has accepted
 * under one ballot is **chosen**: every later majority contains somebody who tells of it.
 *
 * Ballots are versions without a number. A proposer may go on under its ballot with the next of a row
 * of decisions, so values have an order too, and under one ballot they only grow.
 */
export interface Accepted {
  /** Under which it was accepted. What it is, only the caller knows. */
  readonly ballot: Version;
}

/** Compares two values: negative if the left one is decided before the right one. */
export type ValueOrder<Value extends Accepted> = (left: Value, right: Value) => number;

/** Whether an acceptor may promise a ballot, given the greatest that it has promised. */
export function mayPromise(promised: Version | undefined, ballot: Version): boolean {
  return compareVersions(ballot, promised) > 0;
}

/** Whether an acceptor may accept under a ballot, given the greatest that it has promised. */
export function mayAccept(promised: Version | undefined, ballot: Version): boolean {
  return compareVersions(ballot, promised) >= 0;
}

/** Whether what was accepted later takes the place of what was accepted before. */
export function isSucceededBy<Value extends Accepted>(
  before: Value | undefined,
  later: Value,
  order: ValueOrder<Value>,
): boolean {
  if (before === undefined) return true;
  const byBallot = compareVersions(before.ballot, later.ballot);
  return byBallot === 0 ? order(before, later) < 0 : byBallot < 0;
}
