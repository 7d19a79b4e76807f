/**
 * Encodes single-key results; PutResponse and DeleteResponse share a layout. Versions, and text or
 * binary values without a TTL, are written directly. Everything else uses the generated encoder. A
 * test checks that both paths agree.
 */
import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  ExpireResponse,
  GetResponse,
  IncrementResponse,
  PutResponse,
} from '../../generated/quorate/v1/key_value.ts';
import { assert } from '../base/assert.ts';
import { decodeText } from '../base/bytes.ts';
import type { ConditionalResult, ReadResult, WriteResult } from '../model/request.ts';
import { clockToMs, formatVersion, type Version } from '../model/version.ts';
import { explanationToWire } from './explanation-proto.ts';
import { bytes, encodeMessage, varint } from './protobuf.ts';
import { valueToResponse } from './value-proto.ts';
import { timestampToWire, writeTimeToWire } from './version-proto.ts';

export type KeyResult = ReadResult | WriteResult | ConditionalResult;

export function encodeResult(result: KeyResult): Buffer {
  return encodeMessage((writer) => writeResult(writer, result));
}

export function writeResult(writer: BinaryWriter, result: KeyResult): void {
  if ('isApplied' in result) PutResponse.encode(conditionalResultToWire(result), writer);
  else if ('record' in result) writeRead(writer, result);
  else if (result.explanation === undefined) {
    writeVersion(writer, result.version, 1);
    writer.uint32(varint(4)).bool(true);
  } else PutResponse.encode(writeResultToWire(result), writer);
}

/** Encodes an IncrementResponse. */
export function encodeSum(result: ConditionalResult): Buffer {
  return encodeMessage((writer) => writeSum(writer, result));
}

export function writeSum(writer: BinaryWriter, result: ConditionalResult): void {
  assert(result.isApplied, 'an increment is always applied');
  const { record, explanation } = result;
  const sum = {
    value: BigInt(decodeText(record.value?.bytes ?? new Uint8Array()) ?? 0),
    version: formatVersion(record.version),
    expireTime: timestampToWire(record.value?.expireTimeMs),
    explanation: explanationToWire(explanation),
  };
  IncrementResponse.encode(sum, writer);
}

/** Encodes an ExpireResponse. */
export function encodeExpiry(result: ConditionalResult): Buffer {
  return encodeMessage((writer) => writeExpiry(writer, result));
}

export function writeExpiry(writer: BinaryWriter, result: ConditionalResult): void {
  const record = result.isApplied ? result.record : undefined;
  const response = {
    found: result.isApplied,
    version: formatVersion(record?.version),
    expireTime: timestampToWire(record?.value?.expireTimeMs),
    explanation: explanationToWire((result.isApplied ? result : result.current).explanation),
  };
  ExpireResponse.encode(response, writer);
}

function writeRead(writer: BinaryWriter, result: ReadResult): void {
  const { record, expireTimeMs, explanation } = result;
  const value = record?.value;
  const isPlain = value?.kind !== 'json' && record?.origin === undefined;
  if (!isPlain || expireTimeMs !== undefined || explanation !== undefined) {
    GetResponse.encode(readResultToWire(result), writer);
    return;
  }
  writer.uint32(varint(1)).bool(value !== undefined);
  if (value !== undefined) writer.uint32(bytes(value.kind === 'text' ? 2 : 3)).bytes(value.bytes);
  if (record !== undefined) writeVersion(writer, record.version, 5);
}

/** Writes a version to `field` and its timestamp to `field + 1`. */
function writeVersion(writer: BinaryWriter, version: Version, field: number): void {
  writer.uint32(bytes(field)).string(formatVersion(version));
  const ms = clockToMs(version.clock);
  const seconds = Math.floor(ms / 1_000);
  const nanos = (ms % 1_000) * 1_000_000;
  writer.uint32(bytes(field + 1)).fork();
  if (seconds !== 0) writer.uint32(varint(1)).int64(seconds);
  if (nanos !== 0) writer.uint32(varint(2)).int32(nanos);
  writer.join();
}

export function readResultToWire(result: ReadResult): GetResponse {
  const { record, expireTimeMs, explanation } = result;
  return {
    found: record?.value !== undefined,
    ...valueToResponse(record?.value),
    version: formatVersion(record?.version),
    writeTime: writeTimeToWire(record),
    expireTime: timestampToWire(expireTimeMs),
    explanation: explanationToWire(explanation),
  };
}

export function writeResultToWire({ version, explanation }: WriteResult): PutResponse {
  return {
    version: formatVersion(version),
    writeTime: writeTimeToWire({ version, value: undefined }),
    explanation: explanationToWire(explanation),
    applied: true,
    current: undefined,
  };
}

function conditionalResultToWire(result: ConditionalResult): PutResponse {
  if (result.isApplied) {
    const { record, explanation } = result;
    const { version } = record;
    return { ...writeResultToWire({ version, explanation }), writeTime: writeTimeToWire(record) };
  }
  const { current } = result;
  return {
    version: '',
    writeTime: undefined,
    explanation: undefined,
    applied: false,
    current: readResultToWire(current),
  };
}
