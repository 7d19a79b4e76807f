/**
 * A decaying histogram of read latencies, from which the hedging delay is derived. Each bucket is
 * about 8% wider than the previous one.
 */
export class RecentLatencies {
  readonly #counts = new Float64Array(buckets);
  #sum = 0;
  #samplesSinceUpdate = 0;
  #slowMs: number | undefined;

  add(ms: number): void {
    const index = Math.ceil(Math.log2(Math.max(ms, shortestMs) / shortestMs) * bucketsPerDoubling);
    const clipped = Math.min(index, buckets - 1);
    this.#counts[clipped] = (this.#counts[clipped] ?? 0) + 1;
    this.#sum++;
    if (++this.#samplesSinceUpdate >= samplesPerUpdate) this.#updatePercentile();
  }

  /** The 95th percentile; `undefined` until enough reads were measured. */
  get slowMs(): number | undefined {
    return this.#slowMs;
  }

  #updatePercentile(): void {
    this.#samplesSinceUpdate = 0;
    let above = this.#sum / 20;
    let index = buckets;
    while (above > 0 && index > 0) above -= this.#counts[--index] ?? 0;
    this.#slowMs = shortestMs * 2 ** (index / bucketsPerDoubling);
    if (this.#sum < decayThreshold) return;
    this.#sum = 0;
    for (const [at, count] of this.#counts.entries()) {
      this.#counts[at] = count / 2;
      this.#sum += count / 2;
    }
  }
}

const shortestMs = 0.1;
/** Covers latencies up to about 30 s. */
const buckets = 160;
const bucketsPerDoubling = 8.66;
const samplesPerUpdate = 100;
const decayThreshold = 4_000;
