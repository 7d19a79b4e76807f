import { compareBytes } from '../../../base/bytes.ts';

/** An overlay entry that shadows a table row. An `undefined` value is a deletion. */
export type NewerEntry = readonly [key: Uint8Array, value: Uint8Array | undefined];

type Visit = (key: Uint8Array, value: Uint8Array) => boolean;

/**
 * Merges a sorted overlay into a table scan, until `visit` returns false.
 *
 * @param visitOlder scans the underlying table in the same order as `newer`.
 */
export function visitMerged(
  newer: Iterator<NewerEntry>,
  visitOlder: (visit: Visit) => void,
  isReverse: boolean,
  visit: Visit,
): void {
  const sign = isReverse ? -1 : 1;
  let next = newer.next();
  let wantsMore = true;
  /** Visits overlay entries up to `key`, or all of them. @returns whether one shadows `key`. */
  const visitNewer = (key?: Uint8Array): boolean => {
    while (wantsMore && next.done !== true) {
      const [newerKey, value] = next.value;
      const order = key === undefined ? -1 : compareBytes(newerKey, key) * sign;
      if (order > 0) return false;
      next = newer.next();
      if (value !== undefined) wantsMore = visit(newerKey, value);
      if (order === 0) return true;
    }
    return false;
  };
  visitOlder((key, value) => {
    if (!visitNewer(key) && wantsMore) wantsMore = visit(key, value);
    return wantsMore;
  });
  visitNewer();
}
