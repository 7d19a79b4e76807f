/**
 * Decides which record of a key a salvage keeps.
 *
 * The newest record normally wins. That alone would revive deleted keys, because GC purges tombstones
 * that the export has never seen. However, a replica has every live record that was written before its
 * GC threshold. If it has no record of a key, all records of that key from before then were deleted.
 */
import type { ImportedEntry } from '../../client/transport/responses.ts';
import { clockToMs, parseVersion } from '../../model/version.ts';

/** What a survivor or the export knows about one key. */
export interface KeyCopy {
  readonly entry: ImportedEntry | undefined;
  /** Whether the source is a complete replica of the key, rather than an export or a node with leftovers. */
  readonly isReplica: boolean;
  /** The source's GC threshold for the key; 0 if it has none, or if its record is corrupt. */
  readonly thresholdMs: number;
  /** For a replica whose threshold is unknown, the time before which it is presumed complete; else 0. */
  readonly presumedMs: number;
}

/** Why a key is left out. `absent` means that no source has a value for it. */
export type Omission = 'absent' | 'deleted' | 'presumed-deleted';

/** Returns the record to keep. Of equal records, the first wins. */
export function salvageKey(copies: readonly KeyCopy[]): ImportedEntry | Omission {
  const missing = copies.filter((copy) => visibleEntry(copy) === undefined);
  const deletedBeforeMs = Math.max(0, ...missing.map(({ thresholdMs }) => thresholdMs));
  let newest: ImportedEntry | undefined;
  for (const copy of copies) {
    const entry = visibleEntry(copy);
    // Replicas agree below a threshold. If only one of them has a record, the other has lost it.
    if (entry === undefined || (!copy.isReplica && writeTimeOf(entry) < deletedBeforeMs)) continue;
    if (newest === undefined || isNewer(entry, newest)) newest = entry;
  }
  if (newest === undefined)
    return copies.some((copy) => visibleEntry(copy)?.value) ? 'deleted' : 'absent';
  if (newest.value === undefined || copies.some((copy) => copy.isReplica && visibleEntry(copy)))
    return newest;
  const presumedMs = Math.max(0, ...missing.map((copy) => copy.presumedMs));
  return writeTimeOf(newest) < presumedMs ? 'presumed-deleted' : newest;
}

/** A collected record stays on disk for a while, and need not be the key's last write. */
function visibleEntry({ entry, thresholdMs }: KeyCopy): ImportedEntry | undefined {
  if (entry === undefined) return undefined;
  const endMs = entry.expireTimeMs ?? (entry.value === undefined ? 0 : Number.POSITIVE_INFINITY);
  return Math.max(endMs, writeTimeOf(entry)) < thresholdMs ? undefined : entry;
}

/** A conditional version has the clock of the start of its chain, so such a record has a write time. */
function writeTimeOf({ version, writeTimeMs }: ImportedEntry): number {
  return writeTimeMs ?? clockToMs(parseVersion(version)?.clock ?? 0n);
}

function isNewer(left: ImportedEntry, right: ImportedEntry): boolean {
  // A snapshot restore gives a conditional write a plain version, which outranks the rest of its chain.
  const isRestored = left.version.endsWith('-restored') || right.version.endsWith('-restored');
  const laterMs = isRestored ? writeTimeOf(left) - writeTimeOf(right) : 0;
  return laterMs === 0 ? left.version > right.version : laterMs > 0;
}
