/** Converts the messages of `Transact`. Every error in a request names its step. */
import type { BinaryReader } from '@bufbuild/protobuf/wire';
import { TransactResponse, TransactStep } from '../../../generated/quorate/v1/key_value.ts';
import { asBuffer } from '../../base/bytes.ts';
import { transactionKeysMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import {
  checkStepCount,
  checkSteps,
  type StepWrite,
  type TransactionRequest,
  type TransactionResult,
  type TransactionStep,
} from '../../model/transaction.ts';
import { formatVersion } from '../../model/version.ts';
import { conditionFromWire } from '../conditional-proto.ts';
import { keyFromWire } from '../key-proto.ts';
import { requestShapes } from '../protobuf/message-shapes.ts';
import { bytes, decodeStrictly, encodeMessage, varint } from '../protobuf/protobuf.ts';
import { valueFromWire } from '../value-proto.ts';
import { type OutgoingRequest, outgoingRequest } from './outgoing-request.ts';
import { withExpiry } from './request-codec.ts';
import { readResultToWire } from './result-codec.ts';

export interface OutgoingTransaction {
  readonly steps: readonly TransactionStep[];
  readonly call: OutgoingRequest;
}

/** Decodes and validates a TransactRequest. @throws QuorateError naming the step or the limit. */
export function decodeTransaction(message: Buffer): TransactionRequest {
  const { parts, count, isJsonAsText } = decodeStrictly(splitSteps, message);
  checkStepCount(count);
  const steps = parts.map((part, index) => namingStep(index, () => decodeStep(part)));
  checkSteps(steps);
  return { steps, level: 'QUORUM', isJsonAsText };
}

/**
 * Validates an encoded TransactRequest before a client sends it: gRPC's refusal of a large message would leave
 * the outcome unknown. Routing treats it as a get if it only checks, and otherwise as a put, which it never resends.
 */
export function outgoingTransaction(transaction: Buffer): OutgoingTransaction {
  const { steps } = decodeTransaction(transaction);
  const written = steps.find(({ write }) => write);
  const { key } = written ?? (steps[0] as TransactionStep);
  const routed = outgoingRequest(written ? 'put' : 'get', key, undefined, 'QUORUM', {});
  return { steps, call: { ...routed, transaction } };
}

/** Keeps only the steps within the limit: a message has room for two million, which would exhaust the heap. */
function splitSteps(reader: BinaryReader) {
  const request = { parts: [] as Buffer[], count: 0, isJsonAsText: false };
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    const tag = (field << 3) | type;
    if (tag === varint(2)) request.isJsonAsText = reader.bool();
    else if (tag === bytes(1) && request.count++ < transactionKeysMax)
      request.parts.push(asBuffer(reader.bytes()));
    else reader.skip(type, field);
  }
  return request;
}

/** Runs `convert`, and adds the step to the field and the message of its error. */
export function namingStep<Result>(index: number, convert: () => Result): Result {
  try {
    return convert();
  } catch (thrown: unknown) {
    const { code, details, message } = QuorateError.from(thrown);
    const step = `steps[${index}]`;
    const field = details['field'] === undefined ? step : `${step}.${details['field']}`;
    throw QuorateError.invalid(field, `${step}: ${message}`, code);
  }
}

function decodeStep(part: Buffer): TransactionStep {
  const step = decodeStrictly(TransactStep.decode, part, requestShapes.transactStep);
  return {
    key: keyFromWire(step.keyForm),
    condition: conditionFromWire(step.condition),
    write: step.write && writeFromWire(step.write),
  };
}

function writeFromWire({ $case, value }: NonNullable<TransactStep['write']>): StepWrite {
  if ($case === 'put') return withExpiry(valueFromWire(value.valueForm), value);
  if (value) return { value: undefined };
  throw QuorateError.invalid('delete', 'delete is false: leave it out, or set it to true');
}

/** Encodes a TransactResponse. */
export function encodeTransactionResult(result: TransactionResult): Buffer {
  const response: TransactResponse = {
    applied: result.isApplied,
    versions: result.isApplied ? result.versions.map(formatVersion) : [],
    unmetStep: result.isApplied ? undefined : result.unmetStep,
    current: result.isApplied ? undefined : readResultToWire(result.current),
  };
  return encodeMessage((writer) => TransactResponse.encode(response, writer));
}
