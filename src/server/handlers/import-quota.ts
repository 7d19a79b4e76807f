import type { ImportEntriesRequest } from '../../../generated/quorate/v1/cluster.ts';
import type { CapacityLimits } from '../../base/capacity-limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';

/**
 * Limits the import batches in progress on a node. The coordinator's own limits cover only the
 * records that are being read or written, not those that wait in a batch.
 */
export class ImportQuota {
  readonly #capacity: CapacityLimits;
  #entries = 0;

  constructor(capacity: CapacityLimits) {
    this.#capacity = capacity;
  }

  /** Calls `store` if the batch fits. @throws QuorateError OVERLOADED */
  async run<Result>(
    { entries }: ImportEntriesRequest,
    store: () => Promise<Result>,
  ): Promise<Result> {
    // Two batches of the largest size fit.
    if (this.#entries + entries.length > 2 * this.#capacity.requestsInFlightMax) {
      const message = `The node is already importing ${this.#entries} entries: retry, or send fewer batches at once`;
      throw QuorateError.overloaded({ entries: this.#entries }, message);
    }
    this.#entries += entries.length;
    try {
      return await store();
    } finally {
      this.#entries -= entries.length;
    }
  }
}
