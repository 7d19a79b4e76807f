import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Value } from '../../../../generated/google/protobuf/struct.ts';
import { encodedJsonBytes } from '../../../../src/wire/json/value-size.ts';
import { fc } from '../../../support/fast-check.ts';

it('encodedJsonBytes agrees with the generated encoder', async () => {
  const values = fc.oneof(
    fc.jsonValue({ stringUnit: 'grapheme' }),
    fc.constantFrom(127, 128, 16_383, 16_384).map((length) => ({ '': ['x'.repeat(length)] })),
  );
  const property = fc.property(values, (json) => {
    fc.pre(!JSON.stringify(json).includes('"__proto__"'));
    assert.equal(encodedJsonBytes(json), Value.encode(Value.wrap(json)).finish().length);
  });
  await fc.assert(property, { numRuns: 500 });
});
