/**
 * A log-linear latency histogram with eight buckets per power of two, so a percentile is off by at
 * most an eighth. The powers of two are the Prometheus bucket bounds. A unit of 1/1,024 ms makes
 * them round: 0.25 ms, 0.5 ms, 1 ms and so on.
 *
 * Recording takes a few nanoseconds. Unlike percentiles, counts can be summed across levels,
 * methods and nodes.
 */
export class Latencies {
  readonly counts = new Float64Array(bucketCount);
  sumMs = 0;

  /** Merges histograms. */
  static together(parts: Iterable<Latencies>): Latencies {
    const all = new Latencies();
    for (const { counts, sumMs } of parts) {
      addCounts(all.counts, counts);
      all.sumMs += sumMs;
    }
    return all;
  }

  add(ms: number): void {
    const bucket = bucketOf(ms);
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
    this.sumMs += ms;
  }
}

const unitsPerMs = 1_024;
/** Calls that took longer than 65 s are in the last bucket. */
const bitsMax = 26;
export const bucketCount = (bitsMax - 2) * 8;

function bucketOf(ms: number): number {
  const units = Math.min(ms * unitsPerMs, 2 ** bitsMax - 1) | 0;
  if (units < 8) return Math.max(units, 0);
  const exponent = 31 - Math.clz32(units);
  return ((exponent - 2) << 3) | ((units >> (exponent - 3)) & 7);
}

function lowerBoundMs(bucket: number): number {
  const units = bucket < 8 ? bucket : (8 + (bucket & 7)) * 2 ** ((bucket >> 3) - 1);
  return units / unitsPerMs;
}

/** The latency at quantile `part` (above 0, at most 1); `undefined` for an empty histogram. */
export function percentileMs(counts: Float64Array, part: number): number | undefined {
  let left = sum(counts) * part;
  if (left === 0) return undefined;
  const bucket = counts.findIndex((count) => {
    left -= count;
    return left <= 0;
  });
  const width = lowerBoundMs(bucket + 1) - lowerBoundMs(bucket);
  return lowerBoundMs(bucket + 1) + (left / (counts[bucket] ?? 1)) * width;
}

/** Cumulative counts for the Prometheus bounds from 0.25 ms to 33 s. */
export function cumulative(counts: Float64Array): readonly { withinMs: number; count: number }[] {
  const bounds = [];
  let count = 0;
  for (const [bucket, inBucket] of counts.entries()) {
    if (bucket >= firstBound && bucket % 8 === 0) {
      bounds.push({ withinMs: lowerBoundMs(bucket), count });
    }
    count += inBucket;
  }
  return bounds;
}

/** The bucket that begins at 0.25 ms. */
const firstBound = 48;

/** Adds the counts of each bucket to those in `sums`. */
export function addCounts(sums: Float64Array, counts: Float64Array): void {
  for (const [bucket, count] of counts.entries()) sums[bucket] = (sums[bucket] ?? 0) + count;
}

export function sum(counts: Float64Array): number {
  return counts.reduce((total, count) => total + count, 0);
}
