/** The decisions of a transaction's coordinator, as pure functions. Transaction does the I/O. */
import { holds, isPresent } from '../../model/condition.ts';
import type { ReadResult } from '../../model/request.ts';
import type { TransactionStep } from '../../model/transaction.ts';
import { versionAfter } from '../../model/version.ts';
import {
  thresholdTombstone,
  type Value,
  type VersionedValue,
} from '../../model/versioned-value.ts';
import { absenceOf } from '../coordinator/cas/change.ts';
import { type Quorum, type QuorumOutcome, QuorumTally } from '../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../protocol/replica-messages.ts';
import { raiseRecord } from '../protocol/version-baseline.ts';

/** The record that a step has read, which may have expired; `undefined` if the key was never written. */
export type Base = VersionedValue | undefined;

/**
 * Evaluates a step's condition. An expired value fails a condition on its version: a transaction often
 * checks a key, such as a session, only to learn that it is still there.
 *
 * @param atMs wall time for evaluating expiry; `undefined` if the clock is not trusted.
 */
export function evaluateStep(
  { condition }: TransactionStep,
  base: Base,
  atMs: number | undefined,
): 'met' | 'unmet' | 'expiry-unknown' {
  if (condition === undefined) return 'met';
  const needsLiveValue = condition.kind === 'version' && base?.value !== undefined;
  const isMet =
    holds(condition, base?.version, base, atMs) && (!needsLiveValue || isPresent(base, atMs));
  if (isMet === undefined) return 'expiry-unknown';
  return isMet ? 'met' : 'unmet';
}

/** The base as a get would have returned it; `undefined` if that needs a trusted clock. */
export function asReadResult(base: Base, atMs: number | undefined): ReadResult | undefined {
  const isLive = isPresent(base, atMs);
  if (isLive === undefined) return undefined;
  const record = base && (isLive ? base : { ...base, value: undefined });
  return { record, expireTimeMs: base?.value?.expireTimeMs, explanation: undefined };
}

/** What the records of one attempt share. */
export interface Attempt {
  readonly madeAt: bigint;
  readonly requestId: string;
  readonly versionBaseline: bigint;
}

/** The record that replaces a base. As in a conditional write, no other version lies between the two. */
export function successorOf(
  base: Base,
  value: Value | undefined,
  attempt: Attempt,
): VersionedValue {
  const { madeAt, requestId, versionBaseline } = attempt;
  const version = base?.version;
  const record = thresholdTombstone(version) ? undefined : base;
  const keyAbsentSince = absenceOf({ version, record, hasFullValue: true });
  const origin = { madeAt, requestId, keyAbsentSince };
  return raiseRecord({ version: versionAfter(version), value, origin }, versionBaseline);
}

/** Counts the replies to one round of `intend` requests, which needs a quorum for every key. */
export class IntentTally {
  readonly #tallies: readonly QuorumTally[];
  #pendingKeys: number;
  #isUnreachable = false;

  constructor(
    keys: readonly { readonly quorums: readonly Quorum[]; readonly asked: readonly string[] }[],
  ) {
    this.#tallies = keys.map(({ quorums, asked }) => new QuorumTally(quorums, asked));
    this.#pendingKeys = keys.length;
  }

  add(index: number, node: string, reply: ReplicaReply): void {
    const tally = this.#tallies[index];
    if (tally?.outcome() !== 'pending') return;
    if (reply.outcome === 'ok') tally.succeed(node);
    else tally.fail(node);
    const outcome = tally.outcome();
    if (outcome === 'reached') this.#pendingKeys--;
    this.#isUnreachable ||= outcome === 'unreachable';
  }

  /** Ends the round, so that later replies are ignored. */
  abandon(): void {
    this.#isUnreachable = true;
  }

  outcome(): QuorumOutcome {
    if (this.#isUnreachable) return 'unreachable';
    return this.#pendingKeys === 0 ? 'reached' : 'pending';
  }

  /** Whether a key's replicas disagree so far, so that its outcome depends on a slower one. */
  isSplit(index: number): boolean {
    const tally = this.#tallies[index];
    return tally?.outcome() === 'pending' && tally.received > 0 && tally.failed > 0;
  }
}
