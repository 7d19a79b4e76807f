import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import { decisionKeyOf } from '../../../src/model/decision-key.ts';
import { checkSteps, type TransactionStep } from '../../../src/model/transaction.ts';
import { numberKey } from './samples.ts';

function put(key: Uint8Array, valueBytes = 0): TransactionStep {
  return { key, write: { value: { kind: 'bytes', bytes: new Uint8Array(valueBytes) } } };
}

function puts(count: number, valueBytes = 0): readonly TransactionStep[] {
  return Array.from({ length: count }, (_, key) => put(numberKey(key), valueBytes));
}

describe('checkSteps', () => {
  it('accepts 64 steps whose keys and values have 1 MiB', () => {
    assert.doesNotThrow(() => checkSteps(puts(64, 16_383)));
  });

  it('accepts a step with only a condition, and one with only a delete', () => {
    const check = { key: numberKey(1), condition: { kind: 'absent' } } as const;
    assert.doesNotThrow(() =>
      checkSteps([check, { key: numberKey(2), write: { value: undefined } }]),
    );
  });

  for (const [name, steps, code, message] of [
    ['no steps', [], 'INVALID_ARGUMENT', /has 0 steps.* 1 to 64/],
    ['65 steps', puts(65), 'INVALID_ARGUMENT', /has 65 steps.* 1 to 64/],
    ['one byte too many', [put(numberKey(1), 2 ** 20)], 'INVALID_ARGUMENT', /1048577 bytes/],
    ['a repeated key', [...puts(2), ...puts(1)], 'INVALID_ARGUMENT', /steps\[2\].*steps\[0\]/],
    ['an empty step', [{ key: numberKey(1) }], 'INVALID_ARGUMENT', /steps\[0\] has neither/],
    ['a reserved key', [put(decisionKeyOf(1))], 'INVALID_KEY', /steps\[0\].*reserved/],
    ['the key of a lock', [put(encodeText('lock:a'))], 'INVALID_KEY', /steps\[0\].*fencing token/],
  ] as const) {
    it(`refuses ${name}`, () => {
      assert.throws(() => checkSteps(steps), { code, message, mayHaveApplied: false });
    });
  }
});
