import type btree from 'sorted-btree';
import { EmptyBTree, simpleComparator } from 'sorted-btree';
import { bytesToMapKey, mapKeyToBytes } from '../../../base/bytes.ts';
import type { KeyRange } from '../../../model/key-range.ts';

/** By keys as texts of one character per byte, whose order is the order of the bytes. */
export type SortedMap<Value> = btree.default<string, Value>;

/**
 * The class of sorted-btree is the default export of a CommonJS module, which Node wraps once more,
 * while vitest and bundlers unwrap it for whoever links this package into a workspace. A named export
 * is the same everywhere, so the class is taken from the empty map.
 */
const SortedMapClass = EmptyBTree.constructor as typeof btree.default;

/** With the library's own comparison, which takes keys of all kinds, each change takes twice as long. */
export function emptySortedMap<Value>(): SortedMap<Value> {
  return new SortedMapClass<string, Value>(undefined, simpleComparator);
}

/** The entries of a range in the order of their keys, or backwards. */
export function* entriesWithin<Value>(
  map: SortedMap<Value>,
  { start, end }: KeyRange,
  isReverse: boolean,
): Generator<readonly [Uint8Array, Value], void> {
  const [first, last] = [bytesToMapKey(start), end && bytesToMapKey(end)];
  const entries = isReverse ? map.entriesReversed(last, undefined, true) : map.entries(first);
  for (const [mapKey, value] of entries) {
    if (isReverse ? mapKey < first : last !== undefined && mapKey >= last) return;
    yield [mapKeyToBytes(mapKey), value];
  }
}
