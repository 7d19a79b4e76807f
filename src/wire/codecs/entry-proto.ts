import { type Entry, ImportEntriesRequest } from '../../../generated/quorate/v1/cluster.ts';
import { jsonGrowth, requestsInFlightMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { PackedRecord } from '../../model/packed-records.ts';
import type { Ring } from '../../model/ring.ts';
import { clockAtMs, formatVersion, isThresholdVersion, parseVersion } from '../../model/version.ts';
import {
  droppedValue,
  expiringValue,
  type KeyedRecord,
  recordBytes,
  type Value,
  type VersionedValue,
} from '../../model/versioned-value.ts';
import { keyFromWire, keyToWire } from '../key-proto.ts';
import { requestShapes } from '../protobuf/message-shapes.ts';
import { decodeStrictly } from '../protobuf/protobuf.ts';
import { exactFromWire, exactToWire } from '../value-proto.ts';
import { clampTime, timestampToMs, timestampToWire, writeTimeToWire } from '../version-proto.ts';

/** Converts keyed records to and from the protobuf Entry. */

/** The latest time that a JavaScript Date can represent. */
const dateMsMax = 8_640_000_000_000_000;

/** Size limit of a batch of entries. A single entry may exceed it. */
const messageBytes = 512 * 1024;

/** Returns the leading records that fit in one message; an oversized record is sent alone. */
export function firstMessageOf<
  Keyed extends Pick<KeyedRecord, 'key'> & { readonly record: VersionedValue | undefined },
>(records: readonly Keyed[]): readonly Keyed[] {
  let bytes = 0;
  const end = records.findIndex((keyed, index) => {
    bytes += keyed instanceof PackedRecord ? packedBytes(keyed) : keyedBytes(keyed);
    return index > 0 && bytes > messageBytes;
  });
  return end === -1 ? records : records.slice(0, end);
}

function packedBytes({ length, kind }: PackedRecord): number {
  return length * (kind === 'json' ? jsonGrowth : 1);
}

function keyedBytes({
  key,
  record,
}: Pick<KeyedRecord, 'key'> & { record: VersionedValue | undefined }): number {
  return recordBytes(key, record) * (record?.value?.kind === 'json' ? jsonGrowth : 1);
}

export function entryToWire(
  { key, record }: KeyedRecord,
  ring: Ring,
  clusterId?: string,
  afterSnapshotMs?: number,
): Entry {
  const isTombstone = record.value === undefined || record.value.isDropped === true;
  return {
    keyForm: keyToWire(key),
    valueForm: isTombstone ? undefined : exactToWire(record.value),
    tombstone: isTombstone,
    version: formatVersion(record.version),
    writeTime: writeTimeToWire(record),
    expireTime: timestampToWire(record.value?.expireTimeMs),
    token: ring.partitioner.tokenOf(key),
    clusterId,
    afterSnapshotMs,
  };
}

/** @throws QuorateError INVALID_KEY, INVALID_VALUE or INVALID_ARGUMENT naming the field. */
export function entryFromWire(entry: Entry): KeyedRecord {
  const key = keyFromWire(entry.keyForm);
  const version = parseVersion(entry.version);
  if (version === undefined || isThresholdVersion(version)) {
    throw QuorateError.invalid('version', `"${entry.version}" is not a valid version`);
  }
  const record = { version, value: recordValue(entry) };
  if (version.number === undefined) return { key, record };
  const writeTimeMs = timestampToMs(entry.writeTime);
  if (writeTimeMs === undefined || writeTimeMs < 0) {
    throw QuorateError.invalid(
      'write_time',
      'the version of a conditional write needs its write_time',
    );
  }
  const madeAt = clockAtMs(writeTimeMs);
  return {
    key,
    record: { origin: { madeAt, requestId: 'import', keyAbsentSince: undefined }, ...record },
  };
}

/**
 * Decodes an import request. It counts the entries first: a message has room for two million empty
 * ones, which would exhaust the heap.
 *
 * @throws QuorateError INVALID_ARGUMENT
 */
export function decodeImport(message: Buffer): ImportEntriesRequest {
  return decodeStrictly(
    (reader) => {
      let entries = 0;
      while (reader.pos < reader.len) {
        const [field, wireType] = reader.tag();
        reader.skip(wireType, field);
        if (field === 1) checkEntryCount(++entries);
      }
      reader.pos = 0;
      return ImportEntriesRequest.decode(reader);
    },
    message,
    requestShapes.importEntries,
  );
}

/** @throws RangeError if an import request has too many entries. */
export function checkEntryCount(entries: number): void {
  if (entries <= requestsInFlightMax) return;
  throw new RangeError(`an import request is limited to ${requestsInFlightMax} entries`);
}

function recordValue({ tombstone, valueForm, expireTime }: Entry): Value | undefined {
  const expireTimeMs = checkedExpiry(timestampToMs(expireTime));
  if (!tombstone) return expiringValue(exactFromWire(valueForm), expireTimeMs);
  if (valueForm !== undefined) throw QuorateError.invalid('tombstone', 'a tombstone has no value');
  return expireTimeMs === undefined ? undefined : droppedValue(expireTimeMs);
}

function checkedExpiry(ms: number | undefined): number | undefined {
  if (ms === undefined) return undefined;
  if (Number.isInteger(ms) && ms > 0 && ms <= dateMsMax) return clampTime(ms);
  throw QuorateError.invalid(
    'expire_time',
    'expire_time must be a valid date after 1970, in whole milliseconds',
  );
}
