import { compareVersions, type Version } from '../../model/version.ts';

/**
 * The acceptor rules of Paxos (Lamport, "Paxos Made Simple", 2001) as pure functions, independent
 * of the value type and the transport. Nodes may fail, and messages may be delayed, duplicated or
 * lost.
 *
 * A proposer picks a unique **ballot** and asks the acceptors to promise it. An acceptor promises a
 * ballot above all its earlier promises and reports the value that it has accepted. With promises
 * from a majority, the proposer proposes the reported value with the greatest ballot, or its own if
 * there is none. A value that a majority accepts under one ballot is **chosen**: every later
 * majority includes an acceptor that reports it.
 *
 * Ballots are versions without a `number`. As in Multi-Paxos, a proposer may reuse its ballot for
 * successive decisions, so values are ordered too, and only increase under one ballot.
 */
export interface Accepted {
  /** The ballot under which the value was accepted. Callers add the value's fields. */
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

/** Whether `later` supersedes `before`: by ballot first, then by value order. */
export function isSucceededBy<Value extends Accepted>(
  before: Value | undefined,
  later: Value,
  order: ValueOrder<Value>,
): boolean {
  if (before === undefined) return true;
  const byBallot = compareVersions(before.ballot, later.ballot);
  return byBallot === 0 ? order(before, later) < 0 : byBallot < 0;
}
