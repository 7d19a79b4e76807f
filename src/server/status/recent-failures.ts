import type { QuorateErrorCode } from '../../base/quorate-error.ts';
import type { RequestKind } from '../../model/node-health.ts';

const windowMs = 10_000;

/**
 * How many errors within the window mark a kind of request as failing. Other codes are either the
 * caller's fault or follow from missing replicas, which the health monitor checks directly.
 */
const thresholds: Partial<Record<QuorateErrorCode, number>> = {
  CLOCK_SKEW: 1,
  INTERNAL: 1,
  RECORD_DAMAGED: 1,
  REPLICA_FAILURE: 1,
  OVERLOADED: 3,
  READ_TIMEOUT: 3,
  WRITE_TIMEOUT: 3,
};

/**
 * Server-side errors of the last ten seconds, by kind of request. Successes do not cancel them,
 * because an outage may affect only a few keys. Times are monotonic.
 */
export class RecentFailures {
  readonly #timesMs = new Map<RequestKind, Map<QuorateErrorCode, number[]>>();

  add(kind: RequestKind, code: QuorateErrorCode, nowMs: number): void {
    const threshold = thresholds[code];
    if (threshold === undefined) return;
    const byCode = this.#timesMs.get(kind) ?? new Map<QuorateErrorCode, number[]>();
    byCode.set(code, [...(byCode.get(code) ?? []), nowMs].slice(-threshold));
    this.#timesMs.set(kind, byCode);
  }

  /** The error with which a kind of request is failing, if any. */
  codeOf(kind: RequestKind, nowMs: number): QuorateErrorCode | undefined {
    for (const [code, timesMs] of this.#timesMs.get(kind) ?? []) {
      if (timesMs.filter((ms) => nowMs - ms < windowMs).length === thresholds[code]) return code;
    }
    return undefined;
  }

  /** Whether a request of this kind has failed with this code, even once. */
  has(kind: RequestKind, code: QuorateErrorCode, nowMs: number): boolean {
    const lastMs = this.#timesMs.get(kind)?.get(code)?.at(-1);
    return lastMs !== undefined && nowMs - lastMs < windowMs;
  }

  clear(): void {
    this.#timesMs.clear();
  }
}
