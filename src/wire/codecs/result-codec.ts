/**
 * Encodes single-key results; PutResponse and DeleteResponse share a layout. Versions and values
 * are written directly, unless the result has an explanation. Everything else uses the generated
 * encoder. A test checks that both paths agree.
 */
import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  ExpireResponse,
  GetResponse,
  IncrementResponse,
  PutResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { assert } from '../../base/assert.ts';
import { decodeText } from '../../base/bytes.ts';
import type { ConditionalResult, ReadResult, WriteResult } from '../../model/request.ts';
import { clockToMs, formatVersion, type Version } from '../../model/version.ts';
import { madeAt } from '../../model/versioned-value.ts';
import { explanationToWire } from '../explanation-proto.ts';
import { bytes, encodeMessage, varint } from '../protobuf/protobuf.ts';
import { encodeStoredJson, valueToResponse } from '../value-proto.ts';
import { clampTime, timestampToWire, writeTimeToWire } from '../version-proto.ts';

export type KeyResult = ReadResult | WriteResult | ConditionalResult;

export function encodeResult(result: KeyResult): Buffer {
  return encodeMessage((writer) => writeResult(writer, result));
}

export function writeResult(writer: BinaryWriter, result: KeyResult): void {
  if ('isApplied' in result) writeConditional(writer, result);
  else if ('record' in result) writeRead(writer, result);
  else if (result.explanation === undefined) {
    writeVersion(writer, 1, result.version, result.version.clock);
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

function writeConditional(writer: BinaryWriter, result: ConditionalResult): void {
  if (result.isApplied) {
    const { record, explanation } = result;
    const written = writeResultToWire({ version: record.version, explanation });
    PutResponse.encode({ ...written, writeTime: writeTimeToWire(record) }, writer);
    return;
  }
  writer.uint32(varint(4)).bool(false);
  writeRead(writer.uint32(bytes(5)).fork(), result.current);
  writer.join();
}

/** Field numbers of the `value_form` oneof of GetResponse. */
const valueFields = { text: 2, bytes: 3, json: 4 } as const;

function writeRead(writer: BinaryWriter, result: ReadResult): void {
  const { record, expireTimeMs, explanation } = result;
  if (explanation !== undefined) {
    GetResponse.encode(readResultToWire(result), writer);
    return;
  }
  const value = record?.value;
  const isJson = value?.kind === 'json';
  const json = isJson && !result.isJsonAsText ? encodeStoredJson(value) : undefined;
  const isJsonAsText = isJson && json === undefined;
  writer.uint32(varint(1)).bool(value !== undefined);
  if (value !== undefined) {
    const field = valueFields[isJsonAsText ? 'text' : value.kind];
    writer.uint32(bytes(field)).bytes(json ?? value.bytes);
  }
  if (record !== undefined) writeVersion(writer, 5, record.version, madeAt(record));
  if (expireTimeMs !== undefined) writeTime(writer, 7, Math.floor(clampTime(expireTimeMs)));
  if (isJsonAsText) writer.uint32(varint(9)).bool(true);
}

/** Writes a version to `field` and the time of its write to `field + 1`. */
function writeVersion(writer: BinaryWriter, field: number, version: Version, clock: bigint): void {
  writer.uint32(bytes(field)).string(formatVersion(version));
  writeTime(writer, field + 1, clockToMs(clock));
}

/** Writes a Timestamp. */
function writeTime(writer: BinaryWriter, field: number, ms: number): void {
  const seconds = Math.floor(ms / 1_000);
  const nanos = (ms % 1_000) * 1_000_000;
  writer.uint32(bytes(field)).fork();
  if (seconds !== 0) writer.uint32(varint(1)).int64(seconds);
  if (nanos !== 0) writer.uint32(varint(2)).int32(nanos);
  writer.join();
}

export function readResultToWire(result: ReadResult): GetResponse {
  const { record, expireTimeMs, explanation } = result;
  return {
    found: record?.value !== undefined,
    ...valueToResponse(record?.value, result.isJsonAsText),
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
