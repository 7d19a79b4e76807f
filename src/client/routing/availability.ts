import { silence } from '../../base/last-failure.ts';
import type { QuorateError } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import { needsAllReplicas } from './retry-policy.ts';

/** What a client's latest calls show about the cluster. It only explains errors, and affects no call. */
export class Availability {
  /** Set until a call that needs several replicas succeeds. */
  #noQuorum: QuorateError | undefined;
  /** The start of the first call since the latest success. */
  #waitingSinceMs: number | undefined;

  /** @param wasIdle whether no other call is in flight, so that earlier signs may be outdated. */
  noteStart(nowMs: number, wasIdle: boolean): void {
    if (wasIdle) this.noteSuccess();
    this.#waitingSinceMs ??= nowMs;
  }

  noteSuccess(level?: ConsistencyLevel): void {
    if (level !== 'ONE') this.#noQuorum = undefined;
    this.#waitingSinceMs = undefined;
  }

  noteFailure(error: QuorateError, level: ConsistencyLevel): void {
    if (!error.retryable || needsAllReplicas(level)) this.#waitingSinceMs = undefined;
    else if (error.code === 'NOT_ENOUGH_REPLICAS') this.#noQuorum = error;
  }

  /** Why the latest calls have not succeeded, if there is any sign of an outage. */
  problem(nowMs: number): QuorateError | undefined {
    return this.#noQuorum ?? silence(nowMs - (this.#waitingSinceMs ?? nowMs));
  }
}
