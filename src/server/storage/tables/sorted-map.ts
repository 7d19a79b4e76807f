import type btree from 'sorted-btree';
import { EmptyBTree, simpleComparator } from 'sorted-btree';
import { bytesToMapKey, mapKeyToBytes } from '../../../base/bytes.ts';
import type { KeyRange } from '../../../model/key-range.ts';

/** A map keyed by Latin-1 strings, which sort in the same order as the bytes they encode. */
export type SortedMap<Value> = btree.default<string, Value>;

/**
 * sorted-btree's class is a CommonJS default export, which Node wraps but vitest and bundlers
 * unwrap. Named exports behave the same everywhere, so the class is taken from one of those.
 */
const SortedMapClass = EmptyBTree.constructor as typeof btree.default;

/** Creates a map with the simple comparator, which is twice as fast as the library's default. */
export function emptySortedMap<Value>(): SortedMap<Value> {
  return new SortedMapClass<string, Value>(undefined, simpleComparator);
}

/** Iterates over a key range in ascending or descending order. */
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
