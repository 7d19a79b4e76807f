import { compareVersions, type Version } from './version.ts';
import { madeAt, type VersionedValue } from './versioned-value.ts';

/** The precondition of a conditional write on the record that it replaces. */
export type Condition =
  /** An expired value counts as absent. */
  | { readonly kind: 'absent' | 'present' }
  /** The record still has this version, even if it has expired. */
  | { readonly kind: 'version'; readonly version: Version }
  /** The current record, if any, was created before this hybrid clock. Used by imports. */
  | { readonly kind: 'older'; readonly than: bigint };

/**
 * Evaluates a condition.
 *
 * @param version the version of the record. A key without a record reports its GC threshold as a
 * version, which stands in for any tombstone that was purged.
 * @param judgedAtMs the wall-clock time for evaluating expiry; `undefined` if no clock is trusted,
 * for example because of clock skew.
 * @param isLeaseRunning if set, decides instead of the wall clock whether the key can be taken over.
 * @returns `undefined` if the result depends on expiry and no time is given.
 */
export function holds(
  condition: Condition,
  version: Version | undefined,
  record: VersionedValue | undefined,
  judgedAtMs: number | undefined,
  isLeaseRunning?: boolean,
): boolean | undefined {
  if (condition.kind === 'absent' && isLeaseRunning !== undefined) return !isLeaseRunning;
  if (condition.kind === 'version') return compareVersions(condition.version, version) === 0;
  if (condition.kind === 'older') {
    return (record === undefined ? (version?.clock ?? 0n) : madeAt(record)) < condition.than;
  }
  const hasValue = isPresent(record, judgedAtMs);
  if (hasValue === undefined) return undefined;
  return hasValue === (condition.kind === 'present');
}

/** Whether a record has a live value; `undefined` if it has a TTL and no time is given. */
export function isPresent(
  record: VersionedValue | undefined,
  judgedAtMs: number | undefined,
): boolean | undefined {
  if (record?.value === undefined || record.value.isDropped) return false;
  const { expireTimeMs } = record.value;
  if (expireTimeMs === undefined) return true;
  return judgedAtMs === undefined ? undefined : expireTimeMs > judgedAtMs;
}
