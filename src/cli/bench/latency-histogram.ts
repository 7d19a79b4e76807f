import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';

const highestMicros = 3_600_000_000;

/**
 * Request latencies in Node's HdrHistogram, in microseconds with three significant digits.
 * Percentiles are accurate to 0.1%, and memory use is constant.
 */
export class LatencyHistogram {
  /** The underlying histogram. */
  readonly recorded: RecordableHistogram = createHistogram({
    lowest: 1,
    highest: highestMicros,
    figures: 3,
  });

  /** Merges histograms. */
  static sum(parts: readonly RecordableHistogram[]): LatencyHistogram {
    const sum = new LatencyHistogram();
    for (const part of parts) sum.recorded.add(part);
    return sum;
  }

  /** Records a latency, clamped to the range from one microsecond to one hour. */
  add(ms: number): void {
    this.recorded.record(Math.min(Math.max(Math.round(ms * 1_000), 1), highestMicros));
  }

  get count(): number {
    return this.recorded.count;
  }

  /** The latency at a quantile in (0, 1]; NaN without samples. */
  percentileMs(quantile: number): number {
    return this.count === 0 ? Number.NaN : this.recorded.percentile(quantile * 100) / 1_000;
  }
}
