/** The codec for Batch of peer.proto. */

import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Batch } from '../../../../generated/quorate/internal/v1/peer.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { valueBytesMax } from '../../../base/limits.ts';
import { PackedRecords, RecordPacker } from '../../../model/packed-records.ts';
import { serializeRecord } from '../../../model/record-layout.ts';
import type { KeyedRecord } from '../../../model/versioned-value.ts';
import type { BatchRequest } from '../../protocol/batch-messages.ts';
import { check, validKey, versionOf } from './peer-record-codec.ts';

export function writeBatch(writer: BinaryWriter, request: BatchRequest): void {
  const packer = new RecordPacker();
  if ('records' in request) {
    for (const { key, record } of request.records) packer.add(key, serializeRecord(record));
  }
  const ballot = 'ballot' in request ? { ...request.ballot, number: 0n } : undefined;
  const keys = 'keys' in request ? request.keys.map(asBuffer) : [];
  Batch.encode({ ballot, keys, records: packer.copy() }, writer.fork()).join();
}

/** Validates a decoded batch. */
export function batchRequestOf(
  operation: BatchRequest['operation'],
  batch: Batch | undefined,
): BatchRequest {
  check(batch !== undefined, 'a batch request without a batch');
  if (operation === 'replicate-batch') return { operation, records: unpack(batch.records) };
  const ballot = batch.ballot && versionOf(batch.ballot.clock, batch.ballot.node, 0);
  check(ballot !== undefined, 'a vote without a ballot');
  if (operation === 'prepare-batch') {
    return { operation, ballot, keys: batch.keys.map(validKey) };
  }
  const records = unpack(batch.records);
  const areConditional = records.every(({ record }) => record.origin !== undefined);
  check(areConditional, 'a proposal that is not a conditional write');
  return { operation, ballot, records };
}

function unpack(bytes: Buffer): readonly KeyedRecord[] {
  const packed = PackedRecords.from(bytes);
  check(packed !== undefined, 'malformed packed records');
  return packed.entries.map(({ key, record }) => {
    const { version, value, origin } = record;
    const { clock, node, number = 0 } = version;
    check(versionOf(clock, node, number) !== undefined, 'a version without a node');
    const isNumbered = origin === undefined || (number > 0 && Number.isSafeInteger(number));
    check(isNumbered, 'a conditional write with an invalid version');
    check((value?.bytes.length ?? 0) <= valueBytesMax, 'a value that is too long');
    check(Number.isSafeInteger(value?.expireTimeMs ?? 0), 'an expiry time that is out of range');
    return { key, record };
  });
}
