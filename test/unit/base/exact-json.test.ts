import assert from 'node:assert/strict';
import { it } from 'node:test';
import {
  compactJson,
  parseExact,
  parseIfRounded,
  stringifyExact,
} from '../../../src/base/exact-json.ts';
import { fc } from '../../support/fast-check.ts';

it('keeps any 64-bit integer, and formats the rest like JSON.stringify', async () => {
  const id = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n });
  await fc.assert(
    fc.property(id, fc.jsonValue(), (id, json) => {
      const rest = [json, `"${id}\\`, `#0#${id}`, { [`"#1#2#${id}`]: 0 }];
      const text = `[ ${id}, ${JSON.stringify(rest, undefined, 2)}, {"${id}": ${id}} ]`;
      assert.equal(compactJson(text), `[${id},${JSON.stringify(rest)},{"${id}":${id}}]`);
      assert.equal(compactJson(`${id}`), `${id}`);
      assert.equal(parseExact(`${id}`), Number.isSafeInteger(Number(id)) ? Number(id) : id);
      assert.equal(stringifyExact(parseExact(text)), compactJson(text));
    }),
  );
});

it('serializes many long numbers beside a long string of its own marks', () => {
  const marks = Array.from({ length: 30_000 }, (_, index) => `#number#${index}#`).join('');
  const numbers = Array<bigint>(20_000).fill(2n ** 64n);
  const strings = [marks, '#0#'.repeat(100_000), '#number'.repeat(50_000)];
  assert.equal(stringifyExact([strings, numbers]), `[${JSON.stringify(strings)},[${numbers}]]`);
});

it('leaves numbers that lose no digit to JSON.parse', () => {
  const text = '[1.50, 0.30000000000000004, 0e-400, 100000000000000000000, 1e15, 1e21, -0]';
  assert.equal(parseIfRounded(text), undefined);
});

it('keeps a large number from becoming an integer literal, which would read as a bigint', () => {
  for (const text of ['1e18', '[9007199254740992.0]', '{"a":-1000000000E9}'])
    assert.equal(stringifyExact(parseIfRounded(text)), text);
});

it('reports invalid JSON beside a long number as JSON.parse does', () => {
  const id = '12345678901234567890';
  for (const text of [`[0${id}]`, `{${id}:1}`, `[${id}.]`, `[${id} 1]`, `[${id},"a]`]) {
    for (const parse of [parseExact, parseIfRounded])
      assert.throws(
        () => parse(text),
        (error: Error) => assert.throws(() => JSON.parse(text), error) === undefined,
      );
  }
});

it('does not mistake an array for a long number', () => {
  const text = '[[1e999,"1",1],12345678901234567890]';
  assert.equal(compactJson(text), text);
});

it('keeps the spelling of any number when it compacts JSON', async () => {
  const number = fc.stringMatching(
    /^-?(0|[1-9][01]{0,22})(\.0{0,8}[01]{1,3})?([eE][+-]?\d{1,2})?$/,
  );
  await fc.assert(
    fc.property(number, (text) => {
      assert.equal(compactJson(text), text);
      assert.equal(compactJson(`[ ${text} , "${text}"]`), `[${text},"${text}"]`);
    }),
  );
});

it('keeps long decimals and numbers that underflow, which a read returns as doubles', () => {
  const text =
    '[1000000000000000000000,0.10000000000000001,1e-400,3e-324,1234567890123456789.5,{"__proto__":9007199254740993}]';
  assert.equal(compactJson(text), text);
  assert.equal(
    stringifyExact(parseExact(text)),
    '[1000000000000000000000,0.1,0,5e-324,1234567890123456800,{"__proto__":9007199254740993}]',
  );
});
