import { defaultCapacity } from '../../base/capacity-limits.ts';
import type { QuorateErrorCode } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import type { Failure } from './call-attempt.ts';

/**
 * How to handle a failed attempt.
 *
 * - `final`: fail the call.
 * - `elsewhere`: the problem is specific to the node, so fail over immediately.
 * - `later`: the problem is the cluster or its load, so retry after a backoff.
 *
 * A non-idempotent write that may have been applied is never resent. The retry would be a second
 * write, which could restore the value after another client had replaced it.
 */
export type Verdict = 'final' | 'elsewhere' | 'later';

const nodeSpecificCodes: readonly QuorateErrorCode[] = [
  'CONNECTION_FAILED',
  'NODE_NOT_READY',
  'CLOCK_SKEW',
  'RECORD_DAMAGED',
];

export function verdictOf({ fate, error }: Failure, isWrite: boolean): Verdict {
  if (fate === 'unsent') return 'elsewhere';
  if (fate === 'lost') return isWrite ? 'final' : 'elsewhere';
  const isUncertain = isWrite && error.details['mayHaveApplied'] !== false;
  if (!error.retryable || isUncertain) return 'final';
  return nodeSpecificCodes.includes(error.code) ? 'elsewhere' : 'later';
}

/** Whether a call at this level waits for every replica, so that any of them can be the problem. */
export function needsAllReplicas(level: ConsistencyLevel): boolean {
  return level === 'ALL' || level === 'THREE';
}

/** Whether the node's next calls are likely to fail too. */
export function shouldPenalizeNode({ fate, error }: Failure, level: ConsistencyLevel): boolean {
  if (fate !== 'refused' || !error.retryable) return false;
  return nodeSpecificCodes.includes(error.code) || !needsAllReplicas(level);
}

/**
 * A token bucket that limits failed retries to 10% of successful calls plus ten per second, so that
 * they cannot multiply the load on a slow cluster. The reserve absorbs a burst of failures.
 */
export class RetryBudget {
  readonly #reserve: number;
  #balance: number;
  #atMs: number;

  constructor(nowMs: number, reserve = defaultCapacity.retryReserve) {
    this.#reserve = reserve;
    this.#balance = reserve;
    this.#atMs = nowMs;
  }

  /**
   * Credits a successful call. A retry that succeeded is refunded, so that one partitioned node,
   * which rejects its whole share of the calls, cannot exhaust the budget.
   */
  deposit(wasRetried: boolean): void {
    if (this.#balance < this.#reserve) this.#balance += wasRetried ? 1 + perSuccess : perSuccess;
  }

  /** @returns whether one more retry may be sent. */
  withdraw(nowMs: number): boolean {
    const earned = ((nowMs - this.#atMs) / 1_000) * perSecond;
    this.#balance = Math.min(this.#balance + earned, this.#reserve);
    this.#atMs = nowMs;
    if (this.#balance < 1) return false;
    this.#balance--;
    return true;
  }
}

const perSuccess = 0.1;
const perSecond = 10;
