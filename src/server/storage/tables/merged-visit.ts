import { compareBytes } from '../../../base/bytes.ts';

/** An entry that takes the place of what a table has, or of nothing; `undefined` for a removal. */
export type NewerEntry = readonly [key: Uint8Array, value: Uint8Array | undefined];

type Visit = (key: Uint8Array, value: Uint8Array) => boolean;

/**
 * Visits what a table has together with newer entries, both in the order of their keys, until the visitor
 * says false.
 *
 * @param visitOlder visits what the table has.
 */
export function visitMerged(
  newer: Iterator<NewerEntry>,
  visitOlder: (visit: Visit) => void,
  isReverse: boolean,
  visit: Visit,
): void {
  const sign = isReverse ? -1 : 1;
  let next = newer.next();
  let goesOn = true;
  /** Visits those before a key, or all. @returns whether the key itself was among them. */
  const visitNewer = (key?: Uint8Array): boolean => {
    while (goesOn && next.done !== true) {
      const [newerKey, value] = next.value;
      const order = key === undefined ? -1 : compareBytes(newerKey, key) * sign;
      if (order > 0) return false;
      next = newer.next();
      if (value !== undefined) goesOn = visit(newerKey, value);
      if (order === 0) return true;
    }
    return false;
  };
  visitOlder((key, value) => {
    if (!visitNewer(key) && goesOn) goesOn = visit(key, value);
    return goesOn;
  });
  visitNewer();
}
