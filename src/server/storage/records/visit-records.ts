import { compareBytes, mapKeyToBytes } from '../../../base/bytes.ts';
import { isWithin, type KeyRange } from '../../../model/key-range.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { type NewerEntry, visitMerged } from '../tables/merged-visit.ts';
import type { Tables } from '../tables/tables.ts';
import { encodeRecord } from './record-format.ts';

/**
 * Visits the records of a range in the table `data`, until the visitor says false. Those that are moving
 * there take the place of what is there still.
 */
export function visitRecords(
  tables: Tables,
  moving: ReadonlyMap<string, VersionedValue>,
  range: KeyRange,
  isReverse: boolean,
  visit: (key: Uint8Array, record: Uint8Array) => boolean,
): void {
  if (moving.size === 0) return tables.visit('data', range, isReverse, visit);
  const newer = [...moving]
    .map(([mapKey, record]) => ({ key: mapKeyToBytes(mapKey), record }))
    .filter(({ key }) => isWithin(key, range))
    .sort((left, right) => compareBytes(left.key, right.key) * (isReverse ? -1 : 1))
    .map(({ key, record }): NewerEntry => [key, encodeRecord(key, record)]);
  const visitOlder = (look: typeof visit) => tables.visit('data', range, isReverse, look);
  visitMerged(newer.values(), visitOlder, isReverse, visit);
}
