import { compareBytes, keyAfter, ownedBytes } from '../base/bytes.ts';

/** The keys from `start` (empty: the first) up to, not including, `end` (`undefined`: all). */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** All keys. */
export const everything: KeyRange = { start: new Uint8Array(), end: undefined };

/** The intersection of two ranges; `undefined` if it is empty. */
export function commonRange(left: KeyRange, right: KeyRange): KeyRange | undefined {
  const start = compareBytes(left.start, right.start) < 0 ? right.start : left.start;
  const end = earlierEnd(left.end, right.end);
  return end !== undefined && compareBytes(start, end) >= 0 ? undefined : { start, end };
}

/** The earlier of two ends of ranges. */
export function earlierEnd(
  left: Uint8Array | undefined,
  right: Uint8Array | undefined,
): Uint8Array | undefined {
  if (left === undefined || right === undefined) return left ?? right;
  return compareBytes(left, right) <= 0 ? left : right;
}

/** The range that contains exactly one key. Its bounds own their bytes, so a watch may keep them. */
export function rangeOfKey(key: Uint8Array): KeyRange {
  return { start: ownedBytes(key), end: ownedBytes(keyAfter(key)) };
}

export function isWithin(key: Uint8Array, { start, end }: KeyRange): boolean {
  return compareBytes(key, start) >= 0 && (end === undefined || compareBytes(key, end) < 0);
}

/** Whether two ranges end at the same key. */
export function isSameEnd(left: Uint8Array | undefined, right: Uint8Array | undefined): boolean {
  if (left === undefined || right === undefined) return left === right;
  return compareBytes(left, right) === 0;
}

/** Whether two lists have equal ranges in the same order. */
export function areSameRanges(left: readonly KeyRange[], right: readonly KeyRange[]): boolean {
  const isSame = (one: KeyRange, other: KeyRange | undefined) =>
    other !== undefined &&
    compareBytes(one.start, other.start) === 0 &&
    isSameEnd(one.end, other.end);
  if (left === right) return true;
  return left.length === right.length && left.every((range, index) => isSame(range, right[index]));
}

/** Whether no key can fall within the range. */
export function isEmptyRange({ start, end }: KeyRange): boolean {
  return end !== undefined && compareBytes(start, end) >= 0;
}

/** Whether exactly one key can fall within the range. */
export function isOneKey({ start, end }: KeyRange): boolean {
  return end !== undefined && start.length > 0 && compareBytes(end, keyAfter(start)) === 0;
}

/** The range of all keys with a prefix. */
export function rangeOfPrefix(prefix: Uint8Array): KeyRange {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last === -1) return { start: prefix, end: undefined };
  const end = Uint8Array.from(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return { start: prefix, end };
}

/** The longest prefix that all keys of a range share. */
export function coveringPrefix({ start, end }: KeyRange): Uint8Array {
  const covers = (length: number): boolean =>
    isSameEnd(earlierEnd(rangeOfPrefix(start.subarray(0, length)).end, end), end);
  let length = 0;
  while (length < start.length && (start[length] === end?.[length] || covers(length + 1))) length++;
  return start.subarray(0, length);
}

/** The part of a range after a key in scan order, excluding the key. */
export function rangeBehind(
  { start, end }: KeyRange,
  key: Uint8Array,
  isReverse: boolean,
): KeyRange {
  if (isReverse) return { start, end: end && compareBytes(end, key) < 0 ? end : key };
  const after = keyAfter(key);
  return { start: compareBytes(start, after) > 0 ? start : after, end };
}

/** The part of a range up to a key in scan order, including the key. */
export function rangeUpTo({ start, end }: KeyRange, key: Uint8Array, isReverse: boolean): KeyRange {
  return isReverse ? { start: key, end } : { start, end: keyAfter(key) };
}
