import { compareBytes } from '../../base/bytes.ts';
import { reached } from '../../base/rare-paths.ts';
import { compareKeys, type PackedRecord } from '../../model/packed-records.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import { decodeCommit } from './decision.ts';

type Pages = AsyncIterable<readonly PackedRecord[]>;

/**
 * Completes the transactions in an export. At its instant, a committed transaction may have stored only some
 * of its records. Its decision then still holds all of them, so they are merged in, and the newest version of
 * each key wins.
 *
 * @param commits the decision keys that have a value at that instant.
 * @param records all other records at that instant, in key order.
 * @param absentVersionOf the version that stands in for a key's purged tombstones. A decision can outlive the
 * tombstone of a later delete.
 */
export async function* withCommits(
  commits: Pages,
  records: Pages,
  absentVersionOf: (key: Uint8Array) => Version | undefined,
): Pages {
  const committed: PackedRecord[] = [];
  for await (const page of commits) {
    for (const { record } of page)
      committed.push(...((record.value && decodeCommit(record.value)) ?? []));
  }
  committed.sort(compareKeys);
  const merge = (page: readonly PackedRecord[], count: number): readonly PackedRecord[] => {
    if (count === 0) return page;
    const newest = new Map(page.map((record) => [record.mapKey, record]));
    for (const record of committed.splice(0, count)) {
      const held = newest.get(record.mapKey)?.version ?? absentVersionOf(record.key);
      if (compareVersions(record.version, held) <= 0) continue;
      reached('transaction: export completes a commit');
      newest.set(record.mapKey, record);
    }
    return [...newest.values()].sort(compareKeys);
  };
  for await (const page of records) {
    const last = page.at(-1)?.key ?? new Uint8Array();
    yield merge(page, committed.findLastIndex(({ key }) => compareBytes(key, last) <= 0) + 1);
  }
  const rest = merge([], committed.length);
  if (rest.length > 0) yield rest;
}
