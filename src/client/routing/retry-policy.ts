import type { QuorateErrorCode } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import type { Random } from '../../runtime/random.ts';
import type { Failure } from './call-attempt.ts';

/**
 * What to do with a call whose attempt failed. `final`: fail it. `elsewhere`: the problem is this node,
 * so try another one at once. `later`: the problem is the cluster or its load, so wait before trying
 * again.
 *
 * A write that may have been applied is never sent again: that would be a second write, which could
 * bring the value back after others had replaced it.
 */
export type Verdict = 'final' | 'elsewhere' | 'later';

/** Errors that are the problem of one node, not of the cluster. */
const ofOneNode: readonly QuorateErrorCode[] = [
  'CONNECTION_FAILED',
  'NODE_NOT_READY',
  'CLOCK_SKEW',
  'RECORD_DAMAGED',
];

export function verdictOf({ fate, error }: Failure, isWrite: boolean): Verdict {
  if (fate === 'unsent') return 'elsewhere';
  if (fate === 'lost') return isWrite ? 'final' : 'elsewhere';
  const mayBeDone = isWrite && error.details['mayHaveApplied'] !== false;
  if (!error.retryable || mayBeDone) return 'final';
  return ofOneNode.includes(error.code) ? 'elsewhere' : 'later';
}

/** These levels need every replica, so any of them can be the problem. */
const ofAllReplicas: readonly ConsistencyLevel[] = ['THREE', 'ALL'];

/** Whether the node's next calls are likely to fail too. */
export function speaksAgainstNode({ fate, error }: Failure, level: ConsistencyLevel): boolean {
  if (fate !== 'refused' || !error.retryable) return false;
  return ofOneNode.includes(error.code) || !ofAllReplicas.includes(level);
}

const backoffMsMin = 20;
const backoffMsMax = 1_000;

/**
 * How long to wait before the next try: longer each time, with jitter, so that callers that failed
 * together do not retry together.
 *
 * @param tries how many tries have failed.
 */
export function backoffMs({ error }: Failure, tries: number, random: Random): number {
  const asked = Number(error.details['retryDelayMs'] ?? 0);
  const longestMs = Math.min(backoffMsMin * 2 ** tries, backoffMsMax);
  return asked + longestMs * (0.5 + random.fraction() / 2);
}

/**
 * Limits retries to a tenth of the calls plus ten a second. Without it, a cluster that is too slow would
 * get every call several times. A reserve covers a burst of failures.
 */
export class RetryBudget {
  #balance = reserve;
  #atMs: number;

  constructor(nowMs: number) {
    this.#atMs = nowMs;
  }

  /** A call was answered. */
  deposit(): void {
    if (this.#balance < reserve) this.#balance += perAnswer;
  }

  /** @returns whether one more retry may be sent. */
  withdraw(nowMs: number): boolean {
    const earned = ((nowMs - this.#atMs) / 1_000) * perSecond;
    this.#balance = Math.min(this.#balance + earned, reserve);
    this.#atMs = nowMs;
    if (this.#balance < 1) return false;
    this.#balance--;
    return true;
  }
}

const reserve = 200;
const perAnswer = 0.1;
const perSecond = 10;
