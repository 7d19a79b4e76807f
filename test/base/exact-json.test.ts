import assert from 'node:assert/strict';
import { it } from 'node:test';
import { parseIfRounded, stringifyExact } from '../../src/base/exact-json.ts';
import { fc } from '../support/fast-check.ts';

const reformat = (text: string) => stringifyExact(parseIfRounded(text) ?? JSON.parse(text));

it('keeps any 64-bit integer, and formats the rest like JSON.stringify', () => {
  const id = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n });
  fc.assert(
    fc.property(id, fc.jsonValue(), (id, json) => {
      const rest = [json, `"${id}\\`, `\\udc00${id}`];
      const text = `[ ${id}, ${JSON.stringify(rest, undefined, 2)}, {"${id}": ${id}} ]`;
      assert.equal(reformat(text), `[${id},${JSON.stringify(rest)},{"${id}":${id}}]`);
      assert.equal(reformat(`${id}`), `${id}`);
    }),
  );
});

it('leaves fractions, and numbers that lose no digit, to JSON.parse', () => {
  const text = '[1.50, 0.10000000000000001, 1000000000000000000000, 9007199254740992.0, -0]';
  assert.equal(parseIfRounded(text), undefined);
});
