import { type CapacityLimits, defaultCapacity } from '../../../src/base/capacity-limits.ts';

/** The capacity limits of one seed: production's limits, all divided by the same number. */
export class ScaledCapacity {
  /** Shared by the seed's nodes and clients. */
  readonly limits: CapacityLimits = { ...defaultCapacity };

  constructor(divisor = 1) {
    for (const [name, limit] of Object.entries(defaultCapacity)) {
      Object.assign(this.limits, { [name]: Math.ceil(limit / divisor) });
    }
  }

  /** Divides only the limits of read repair. */
  limitReadRepair(divisor: number): void {
    this.#divide(['readRepairsInFlightMax', 'comparedKeysMax'], divisor);
  }

  /** Divides only the limits of the disk queue. */
  limitDiskQueue(divisor: number, limitsLinks = false): void {
    this.#divide(['startedWriteBytesMax', 'waitingWriteShareBytes'], divisor);
    if (limitsLinks) this.#divide(['linkBytesMax'], divisor);
  }

  #divide(names: readonly (keyof CapacityLimits)[], divisor: number): void {
    for (const name of names) {
      Object.assign(this.limits, { [name]: Math.ceil(defaultCapacity[name] / divisor) });
    }
  }

  /**
   * Ends the overload, as the other faults end. Repair sends batches of a fixed size, which need not
   * fit a scaled link. Caches and response quotas keep the size with which they were created,
   * and pipelines must stay in proportion to the quotas.
   */
  restore(): void {
    const { pipelineBytesMax, responseQuotaBytesMax } = this.limits;
    Object.assign(this.limits, defaultCapacity, { pipelineBytesMax, responseQuotaBytesMax });
  }
}
