/**
 * Finds the most frequent names in a stream of requests, in fixed memory, with Space-Saving
 * (Metwally, Agrawal and El Abbadi, 2005). A full table evicts its less frequent half at once,
 * which needs no priority queue. An untracked name has had at most `#evictedMax` requests, so a
 * name that enters the table carries that number as its possible error.
 *
 * After N requests, a count is too low by at most N / 512, and a summary lists every name with more
 * than N / 256 requests.
 */
import { bytesToMapKey, compareBytes, mapKeyToBytes } from '../../base/bytes.ts';
import type { Access, TrafficCount } from '../../model/traffic.ts';
import type { TrafficSummary } from '../protocol/traffic-messages.ts';

type Counter = Record<Access | 'uncountedMax', number>;

/** With these two sizes, a reported count is too low by at most 0.4% of all requests. */
const trackedMax = 1_024;
const listedMax = 256;

/** The counters of one list on one node. */
export class FrequentNames {
  #counters = new Map<string, Counter>();
  #evictedMax = 0;

  /** Counts one request. Does not retain `name`. */
  add(name: Uint8Array, access: Access): void {
    const mapKey = bytesToMapKey(name);
    let counter = this.#counters.get(mapKey);
    if (counter === undefined) {
      if (this.#counters.size === trackedMax) this.#evict();
      counter = { reads: 0, writes: 0, uncountedMax: this.#evictedMax };
      this.#counters.set(mapKey, counter);
    }
    counter[access]++;
  }

  summary(): TrafficSummary {
    const { kept, othersMax } = this.#mostFrequent(listedMax);
    const counts = kept.map(([mapKey, counter]) => ({ name: mapKeyToBytes(mapKey), ...counter }));
    return { counts, unlistedMax: othersMax };
  }

  #evict(): void {
    const { kept, othersMax } = this.#mostFrequent(trackedMax / 2);
    this.#counters = new Map(kept);
    this.#evictedMax = othersMax;
  }

  #mostFrequent(length: number): { kept: [string, Counter][]; othersMax: number } {
    const sorted = [...this.#counters].sort(
      (left, right) => upperBound(right[1]) - upperBound(left[1]),
    );
    const next = sorted[length];
    const othersMax = next === undefined ? this.#evictedMax : upperBound(next[1]);
    return { kept: sorted.slice(0, length), othersMax };
  }
}

/** Adds up the summaries of several nodes, and returns the `limit` names with the most requests. */
export function mergeSummaries(
  summaries: readonly TrafficSummary[],
  limit: number,
): readonly TrafficCount[] {
  const unlistedEverywhereMax = summaries.reduce((sum, { unlistedMax }) => sum + unlistedMax, 0);
  const merged = new Map<string, Counter & Pick<TrafficCount, 'name'>>();
  for (const { counts, unlistedMax } of summaries) {
    for (const { name, reads, writes, uncountedMax } of counts) {
      const mapKey = bytesToMapKey(name);
      const sum = merged.get(mapKey) ?? {
        name,
        reads: 0,
        writes: 0,
        uncountedMax: unlistedEverywhereMax,
      };
      sum.reads += reads;
      sum.writes += writes;
      // This node lists the name, so the name's own error replaces the node's general bound.
      sum.uncountedMax += uncountedMax - unlistedMax;
      merged.set(mapKey, sum);
    }
  }
  const byRequests = (left: TrafficCount, right: TrafficCount): number =>
    right.reads + right.writes - left.reads - left.writes || compareBytes(left.name, right.name);
  return [...merged.values()].sort(byRequests).slice(0, limit);
}

function upperBound({ reads, writes, uncountedMax }: Counter): number {
  return reads + writes + uncountedMax;
}
