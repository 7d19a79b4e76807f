import { keyBytesMax } from '../../base/limits.ts';
import { formatKey } from '../../config/key-spelling.ts';
import { mapLegacyKey } from '../../config/legacy-keys.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';
import type { LegacyRecords } from './legacy-records.ts';
import { migrationError } from './migration-error.ts';

/** How to read a one-byte key: as both a number and text, as a number only, or as text only. */
export const byteKeyModes = ['both', 'numbers', 'text'] as const;

export interface KeyMappingOptions {
  readonly byteKeys: (typeof byteKeyModes)[number];
  /** Prefixes under which the application used number keys. */
  readonly numberPrefixes: readonly Uint8Array[];
}

export interface MigratedRecord {
  readonly legacyKey: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly record: VersionedValue;
  readonly isLive: boolean;
  /** Whether a colliding number key took this key's name. */
  readonly isDisplaced: boolean;
}

/** Each format 1 record with the keys that it gets. */
export function* migratedRecords(
  source: LegacyRecords,
  { byteKeys, numberPrefixes }: KeyMappingOptions,
  nowMs: number,
): Iterable<MigratedRecord> {
  const isLive = (key: Uint8Array) => isLiveAt(source.get(key), nowMs);
  const options = { isLive, numberPrefixes, keepsBytes: byteKeys === 'both' };
  for (const legacyKey of source.keys()) {
    const record = source.get(legacyKey);
    if (record === undefined) continue;
    const { keys, isDisplaced } =
      byteKeys === 'text'
        ? { keys: [legacyKey], isDisplaced: false }
        : mapLegacyKey(legacyKey, options);
    if (keys.some((key) => key.length > keyBytesMax)) {
      throw migrationError(
        `--number-prefix makes ${formatKey(legacyKey)} exceed ${keyBytesMax} bytes`,
      );
    }
    yield { legacyKey, keys, record, isLive: isLiveAt(record, nowMs), isDisplaced };
  }
}

function isLiveAt(record: VersionedValue | undefined, nowMs: number): boolean {
  return record?.value !== undefined && (record.value.expireTimeMs ?? Infinity) > nowMs;
}
