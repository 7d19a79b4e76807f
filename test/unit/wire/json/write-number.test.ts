import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { writeNumber } from '../../../../src/wire/json/write-number.ts';
import { fc } from '../../../support/fast-check.ts';

const output = Buffer.alloc(64);

function check(value: number): void {
  assert.equal(output.toString('latin1', 3, writeNumber(output, 3, value)), String(value));
}

describe('writeNumber', () => {
  it('matches String at the limits of its short form', () => {
    const small = [0, 1, 10, 0.1, 0.05, 1e-6, 1e-7, 1.5e-6, 0.1 + 0.2, 1.005, Number.MIN_VALUE];
    const large = [2 ** 31 - 1, 2 ** 31, 2 ** 32, 2147.483647, 2147.483648, 1e21, Infinity, NaN];
    for (const value of [...small, ...large].flatMap((size) => [size, -size])) check(value);
  });

  it('matches String for decimals and for any other number', async () => {
    const digits = fc.oneof(
      fc.integer({ min: -9_999, max: 9_999 }),
      fc.integer(),
      fc.maxSafeInteger(),
    );
    const decimal = fc
      .tuple(digits, fc.nat(9))
      .map(([whole, power]) => Number(`${whole}e-${power}`));
    await fc.assert(fc.property(fc.oneof(decimal, fc.double()), check), { numRuns: 20_000 });
  });
});
