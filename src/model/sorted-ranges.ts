/** Searches lists of key ranges that are sorted and disjoint, in logarithmic time. */
import { compareBytes } from '../base/bytes.ts';
import { isWithin, type KeyRange } from './key-range.ts';

/** Sorts the ranges of prefixes, and drops each one that lies within another. */
export function outermostRanges(prefixRanges: readonly KeyRange[]): readonly KeyRange[] {
  const kept: KeyRange[] = [];
  for (const range of prefixRanges.toSorted((left, right) =>
    compareBytes(left.start, right.start),
  )) {
    const last = kept.at(-1);
    if (last === undefined || !isWithin(range.start, last)) kept.push(range);
  }
  return kept;
}

export function isWithinAny(key: Uint8Array, sorted: readonly KeyRange[]): boolean {
  const range = sorted[firstEndingAfter(key, sorted)];
  return range !== undefined && compareBytes(range.start, key) <= 0;
}

/** The index of the first range that contains or follows a key; the length if there is none. */
export function firstEndingAfter(key: Uint8Array, sorted: readonly KeyRange[]): number {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    const end = sorted[middle]?.end;
    if (end === undefined || compareBytes(key, end) < 0) high = middle;
    else low = middle + 1;
  }
  return low;
}
