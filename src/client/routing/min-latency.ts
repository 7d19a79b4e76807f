/**
 * Estimates the latency without queueing, as the lowest sample.
 *
 * The estimate must age, because links and disks become slower. Time alone cannot age it, or a lasting
 * queue would pass for a slow disk. Its owner therefore expires it when the next sample will include
 * little queueing of the owner's making.
 */
export class MinLatency {
  #ms = 0;
  #isExpired = true;

  /** The estimate; 0 before the first sample. */
  get ms(): number {
    return this.#ms;
  }

  add(latencyMs: number): void {
    if (this.#isExpired || latencyMs < this.#ms) this.#ms = latencyMs;
    this.#isExpired = false;
  }

  /** Lets the next sample replace the estimate. */
  expire(): void {
    this.#isExpired = true;
  }
}
