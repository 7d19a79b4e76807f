import type { QuorateError } from '../../base/quorate-error.ts';

const recordsMin = 64;
const recordsMax = 1_024;
const slowMs = 500;
/** A batch of twice the size must not be slow. */
const quickMs = slowMs / 2;

/**
 * The number of records in an import batch. Large batches are cheaper for a node that handles them
 * in bulk, but delay the heartbeats of a degraded node, which handles each record
 * separately. The response time tells the two apart.
 */
export class BatchSize {
  #records = recordsMin;

  get records(): number {
    return this.#records;
  }

  /** Adapts to a batch that was stored. Batches sent before the latest increase cannot repeat it. */
  addSuccess(records: number, elapsedMs: number): void {
    if (elapsedMs > slowMs) {
      this.#records = Math.max(recordsMin, Math.min(this.#records, Math.floor(records / 2)));
    } else if (elapsedMs <= quickMs && records >= this.#records) {
      this.#records = Math.min(recordsMax, this.#records * 2);
    }
  }

  /** Returns to the smallest size after a temporary failure: the cluster may be overloaded. */
  addFailure(error: QuorateError): void {
    if (error.retryable) this.#records = recordsMin;
  }
}
