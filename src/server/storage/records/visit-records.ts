import { compareBytes, mapKeyToBytes } from '../../../base/bytes.ts';
import { isWithin, type KeyRange } from '../../../model/key-range.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { type NewerEntry, visitMerged } from '../tables/merged-visit.ts';
import { entriesWithin, type SortedMap } from '../tables/sorted-map.ts';
import type { Tables } from '../tables/tables.ts';
import { encodeRecord } from './record-format.ts';

/**
 * Visits a range of the `data` table, overlaid with records that are committed but not yet applied,
 * until `visit` returns false.
 */
export function visitRecords(
  tables: Tables,
  unapplied: ReadonlyMap<string, VersionedValue>,
  range: KeyRange,
  isReverse: boolean,
  visit: (key: Uint8Array, record: Uint8Array) => boolean,
): void {
  if (unapplied.size === 0) return tables.visit('data', range, isReverse, visit);
  const newer = [...unapplied]
    .map(([mapKey, record]) => ({ key: mapKeyToBytes(mapKey), record }))
    .filter(({ key }) => isWithin(key, range))
    .sort((left, right) => compareBytes(left.key, right.key) * (isReverse ? -1 : 1))
    .map(({ key, record }): NewerEntry => [key, encodeRecord(key, record)]);
  const visitOlder = (visitRow: typeof visit) => tables.visit('data', range, isReverse, visitRow);
  visitMerged(newer.values(), visitOlder, isReverse, visit);
}

/** The row of a key that was absent. Unlike a deletion, it counts against the limit of a scan. */
export const noRecord: Uint8Array = new Uint8Array();

/** The rows of `RecordWalk.saved`, as an overlay. */
export function* savedRows(
  saved: SortedMap<string>,
  range: KeyRange,
  isReverse: boolean,
): Iterator<NewerEntry> {
  for (const [key, row] of entriesWithin(saved, range, isReverse))
    yield [key, row === '' ? noRecord : mapKeyToBytes(row)];
}
