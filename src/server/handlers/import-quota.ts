import type { ImportEntriesRequest } from '../../../generated/quorate/v1/cluster.ts';
import { requestsInFlightMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';

/** Two batches of the largest size. */
const entriesMax = 2 * requestsInFlightMax;

/**
 * Limits the import batches in progress on a node. The coordinator's own limits cover only the
 * records that are being read or written, not those that wait in a batch.
 */
export class ImportQuota {
  #entries = 0;

  /** Calls `store` if the batch fits. @throws QuorateError OVERLOADED */
  async run<Result>(
    { entries }: ImportEntriesRequest,
    store: () => Promise<Result>,
  ): Promise<Result> {
    if (this.#entries + entries.length > entriesMax) {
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
