/** A request to check and write several keys all or nothing, and its result. */
import { bytesToMapKey } from '../base/bytes.ts';
import { transactionBytesMax, transactionKeysMax } from '../base/limits.ts';
import { QuorateError } from '../base/quorate-error.ts';
import type { Condition } from './condition.ts';
import { isReservedKey, reservedKeyError } from './decision-key.ts';
import { isLeaseKey } from './lease.ts';
import type { ReadResult } from './request.ts';
import type { Version } from './version.ts';
import type { Value } from './versioned-value.ts';

/** One key of a transaction, with a condition, a write or both. */
export interface TransactionStep {
  readonly key: Uint8Array;
  /** Unlike in a conditional write, an expired value fails a condition on its version. */
  readonly condition?: Condition | undefined;
  readonly write?: StepWrite | undefined;
}

/** A put, or a delete if `value` is `undefined`. */
export interface StepWrite {
  readonly value: Value | undefined;
  /** Overrides the value's own expiry time. */
  readonly ttlMs?: number | undefined;
}

/** A client's transaction. */
export interface TransactionRequest {
  readonly steps: readonly TransactionStep[];
  /** Metrics count calls by level. */
  readonly level: 'QUORUM';
  /** Whether a JSON value in the result is sent as text. */
  readonly isJsonAsText: boolean;
}

/** The definite outcome of a transaction. */
export type TransactionResult =
  | {
      readonly isApplied: true;
      /** By step: the new version of a written key, and the current version of any other. */
      readonly versions: readonly (Version | undefined)[];
    }
  | {
      readonly isApplied: false;
      /** The index of a step whose condition did not hold. */
      readonly unmetStep: number;
      /** The state of that step's key, as a get would return it. */
      readonly current: ReadResult;
    };

/** The size of a transaction's keys and values. */
export function transactionBytes(steps: readonly TransactionStep[]): number {
  return steps.reduce(
    (sum, { key, write }) => sum + key.length + (write?.value?.bytes.length ?? 0),
    0,
  );
}

/** @throws QuorateError unless a transaction may have this many steps. */
export function checkStepCount(count: number): void {
  if (count > 0 && count <= transactionKeysMax) return;
  const message = `the transaction has ${count} steps, but it must have 1 to ${transactionKeysMax}: each key that it reads or writes is a step`;
  throw QuorateError.invalid('steps', message);
}

/** @throws QuorateError naming the step or the limit, unless the steps form a valid transaction. */
export function checkSteps(steps: readonly TransactionStep[]): void {
  checkStepCount(steps.length);
  const firstSteps = new Map<string, number>();
  for (const [index, { key, condition, write }] of steps.entries()) {
    const field = `steps[${index}]`;
    const first = firstSteps.getOrInsert(bytesToMapKey(key), index);
    if (first !== index) {
      const message = `${field} repeats the key of steps[${first}]: give each key one step, with both its condition and its write`;
      throw QuorateError.invalid(field, message);
    }
    if (condition === undefined && write === undefined)
      throw QuorateError.invalid(field, `${field} has neither a condition nor a write`);
    if (isReservedKey(key)) {
      const { code, message } = reservedKeyError();
      throw QuorateError.invalid(field, `${field}: ${message}`, code);
    }
    if (isLeaseKey(key)) {
      const message = `${field} has a key under lock:, lead: or claim:, which a transaction cannot use: check the lock's fencing token in another key`;
      throw QuorateError.invalid(field, message, 'INVALID_KEY');
    }
  }
  const bytes = transactionBytes(steps);
  if (bytes > transactionBytesMax) {
    const message = `the keys and values of the transaction have ${bytes} bytes, but the limit is ${transactionBytesMax}`;
    throw QuorateError.invalid('steps', message);
  }
}
