import { QuorateError } from '../../../base/quorate-error.ts';
import { compareVersions, thresholdVersion, type Version } from '../../../model/version.ts';
import { isAbsentBefore } from '../../../model/versioned-value.ts';
import type { RecordStore } from './storage.ts';

/**
 * The version that a read of a key reports. The GC threshold stands in for absent keys only: a live
 * record keeps its own version, which may be far below the threshold.
 *
 * @throws QuorateError RECORD_DAMAGED.
 */
export function visibleVersion(
  storage: Pick<RecordStore, 'versionOf' | 'view'>,
  key: Uint8Array,
  gcThreshold: bigint,
): Version | undefined {
  const absent = thresholdVersion(gcThreshold);
  const held = storage.versionOf(key);
  if (compareVersions(held, absent) > 0) return held;
  const record = held && storage.view(key);
  return record === undefined || isAbsentBefore(record, gcThreshold) ? absent : held;
}

/** Whether a record could not be read because it is corrupt. */
export function isCorruptionError(error: unknown): boolean {
  return error instanceof QuorateError && error.code === 'RECORD_DAMAGED';
}

/** The stored version of a key; `undefined` if it has none or is corrupt. */
export function versionUnlessCorrupt(
  storage: Pick<RecordStore, 'versionOf'>,
  key: Uint8Array,
): Version | undefined {
  try {
    return storage.versionOf(key);
  } catch (error: unknown) {
    if (!isCorruptionError(error)) throw error;
    return undefined;
  }
}
