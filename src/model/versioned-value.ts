import { assert } from '../base/assert.ts';
import {
  clockAtMs,
  clockMax,
  clockToMs,
  compareVersions,
  isThresholdVersion,
  laterClock,
  type Version,
} from './version.ts';

/** What a client wrote, so that it gets the same kind back. JSON is stored as text. */
export type ValueKind = 'text' | 'bytes' | 'json';

/** A client's value. */
export interface Value {
  readonly kind: ValueKind;
  readonly bytes: Uint8Array;
  /**
   * When the value expires, in whole milliseconds since 1970; without it, never. Set once, together
   * with the version, and copied wherever the value goes.
   */
  readonly expireTimeMs?: number;
  /** Its bytes are gone: it expired so long ago that no request can show it any more. */
  readonly isDropped?: true;
}

/** The value with an expiry time, or the same value if there is none. */
export function expiringValue(value: Value, expireTimeMs: number | undefined): Value {
  return expireTimeMs === undefined
    ? value
    : { kind: value.kind, bytes: value.bytes, expireTimeMs };
}

/** A value, or a tombstone where `value` is `undefined`, with the version that wrote it. */
export interface VersionedValue {
  readonly version: Version;
  readonly value: Value | undefined;
  /** Only of a conditional write. */
  readonly origin?: Origin | undefined;
}

/** A key with its record. */
export interface KeyedRecord {
  readonly key: Uint8Array;
  readonly record: VersionedValue;
}

/** What has to be known of a conditional write, since its version tells only what it came after. */
export interface Origin {
  /** The hybrid clock at which it was made, later than that of the record before it. */
  readonly madeAt: bigint;
  /** Tells it from all other requests. */
  readonly requestId: string;
  /** Since when the key had been absent, if the write relied on that. */
  readonly restsOn: bigint | undefined;
}

/** Longer values are left out of what is kept or sent only to judge a record. */
const shortValueBytesMax = 1_024;

/** A record without its value if that is long, and whether it still has it. */
export function abridged(record: VersionedValue | undefined): {
  readonly record: VersionedValue | undefined;
  readonly isWhole: boolean;
} {
  const { value } = record ?? {};
  if (record === undefined || value === undefined || value.bytes.length <= shortValueBytesMax) {
    return { record, isWhole: true };
  }
  return { record: outlineOf(record), isWhole: false };
}

/** A record without the bytes of its value. */
function outlineOf(record: VersionedValue): VersionedValue {
  const { value } = record;
  return value === undefined ? record : { ...record, value: { ...value, bytes: noBytes } };
}

const noBytes = new Uint8Array();

/**
 * A record without the bytes of its expired value. It stands for the same record in every comparison: its
 * version, and since when it says "absent", are the same.
 */
export function dropped(record: VersionedValue): VersionedValue {
  const { value } = record;
  assert(value?.expireTimeMs !== undefined, 'only a value that expires is dropped');
  return { ...record, value: droppedValue(value.expireTimeMs) };
}

/** What is left of a value that has expired. */
export function droppedValue(expireTimeMs: number): Value {
  return { kind: 'text', bytes: noBytes, expireTimeMs, isDropped: true };
}

/** The hybrid clock at which a record was made. Of a conditional write its version does not tell. */
export function madeAt({ version, origin }: VersionedValue): bigint {
  return origin === undefined ? version.clock : origin.madeAt;
}

/**
 * Since when a record says that its key is absent: a tombstone since it was made, a value from its
 * time of expiry on, even if that is still to come. `undefined` for a value that never expires.
 */
export function absentSince(record: VersionedValue): bigint | undefined {
  const { value } = record;
  if (value === undefined) return madeAt(record);
  const { expireTimeMs } = value;
  if (expireTimeMs === undefined) return undefined;
  return laterClock(clockAtMs(Math.min(expireTimeMs, lastMs)), madeAt(record));
}

/** Imported values may expire after the last moment that a hybrid clock can tell. */
const lastMs = clockToMs(clockMax);

/**
 * Whether a record has said "absent" since before a clock. Below the floor of its token it is as good as
 * gone: a replica answers as if it did not hold it, so it makes no difference when it leaves the disk.
 *
 * No clock of a node is asked: two replicas that judged an expiry by theirs could disagree, and a
 * conditional write made on the one answer would contradict the other.
 */
export function isAbsentBefore(record: VersionedValue, clock: bigint): boolean {
  const since = absentSince(record);
  return since !== undefined && since < clock;
}

/** The tombstone that a floor's version stands for; `undefined` for any other version. */
export function recordOfFloor(version: Version | undefined): VersionedValue | undefined {
  if (version === undefined || !isThresholdVersion(version)) return undefined;
  return { version, value: undefined };
}

/** Picks the newer of two records; `undefined` is the oldest. Equal versions have equal values. */
export function reconcile(
  left: VersionedValue | undefined,
  right: VersionedValue | undefined,
): VersionedValue | undefined {
  return compareVersions(left?.version, right?.version) >= 0 ? left : right;
}

/** Roughly how many bytes a record takes in memory or in a message, for load limits. */
export function recordBytes(key: Uint8Array, record: VersionedValue | undefined): number {
  return recordOverheadBytes + key.length + (record?.value?.bytes.length ?? 0);
}

const recordOverheadBytes = 64;
