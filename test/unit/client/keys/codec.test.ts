/** Values either survive a round trip or are rejected. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { runInNewContext } from 'node:vm';
import { anyKind, bytes, type Codec, json, text } from '../../../../src/client/keys/codec.ts';
import { keepDigits } from '../../../../src/client/keys/keep-digits.ts';
import { encodeRequest, outgoingRequest } from '../../../../src/wire/codecs/outgoing-request.ts';
import { decodeRequest } from '../../../../src/wire/codecs/request-codec.ts';
import {
  outgoingValue,
  plainFromJsonText,
  plainFromWire,
  valueToWire,
} from '../../../../src/wire/value-proto.ts';
import { fc } from '../../../support/fast-check.ts';

/** Simulates a round trip through a node. */
function throughWire<T>(codec: Codec<T>, value: T): T {
  const outgoing = outgoingValue(codec.encode(value));
  const request = outgoingRequest('put', 'key', outgoing, 'QUORUM', {});
  const came = decodeRequest('put', encodeRequest(request));
  assert.ok('value' in came && came.value !== undefined);
  const stored = plainFromWire(valueToWire(came.value));
  assert.ok(stored !== undefined);
  return codec.decode(stored);
}

class User {
  readonly name = 'Ada';
}

describe('a custom codec', () => {
  const unconverted: Codec<unknown> = {
    encode: (json) => ({ kind: 'json', json }),
    decode: (stored) => stored.kind === 'json' && stored.json,
  };

  it('may return a class instance, but no object whose content would be lost', () => {
    assert.deepEqual(throughWire(unconverted, [new User()]), [{ name: 'Ada' }]);
    for (const part of [new Date(0), new Set('a'), new URL('http://a'), Buffer.of(1)])
      assert.throws(() => throughWire(unconverted, { part }), /which the codec must convert/);
  });

  it('may not return such an object beside a long number that an update keeps', () => {
    const read = { value: { id: 1n, at: new Date(0) }, text: '{"id":1234567890123456789}' };
    assert.throws(() => outgoingValue(keepDigits(unconverted).encode(read)), /must convert/);
  });

  it('may not return a function, or an object with toJSON, even beside a long number', () => {
    class Money {
      toJSON = () => '1.50';
    }
    for (const part of [new Money(), { toJSON: () => 1 }, () => 1, Symbol('a')]) {
      const read = { value: { id: 1n, part }, text: '{"id":1234567890123456789}' };
      assert.throws(() => outgoingValue(keepDigits(unconverted).encode(read)), /json holds/);
    }
  });

  it('may not return JSON.rawJSON, which the other codecs refuse too', () => {
    for (const codec of [unconverted, anyKind, json()]) {
      assert.throws(
        () => throughWire(codec, { price: JSON.rawJSON('1.10') }),
        /a JSON.rawJSON value/,
      );
      assert.deepEqual(throughWire(codec, { rawJSON: '1' }), { rawJSON: '1' });
    }
  });

  it('may not give an update a promise in place of the value', () => {
    const codec = keepDigits({ ...unconverted, decode: async () => ({ a: 1 }) });
    assert.throws(() => codec.decode({ kind: 'json', json: { a: 1 } }), /not async/);
  });

  it('may change json and keep a text that has no digits to lose', () => {
    const value = { kind: 'json', json: { n: 1e18, v: 2 }, text: '{"n":1e+18,"v":1.0}' } as const;
    assert.deepEqual(outgoingValue(value), { field: 16, text: '{"n":1e+18,"v":2}' });
  });

  it('may not return text without its json', () => {
    const value = { kind: 'json', json: undefined, text: '{"a":1}' } as const;
    assert.throws(() => outgoingValue(value), /json and text differ/);
  });
});

describe('a value without a codec', () => {
  it('keeps its kind in a round trip', () => {
    const values = [
      ...['', 'köln 🌍', Buffer.of(0, 128, 255), 0, 1e300, 2 ** 53, true, false, null],
      ...[[], {}, { a: 1, b: [null, { c: 'x' }] }, '{"a":1}'],
    ];
    for (const value of values) assert.deepEqual(throughWire(anyKind, value), value);
    assert.deepEqual(throughWire(anyKind, Uint8Array.of(1)), Buffer.of(1));
  });

  it('survives a round trip for arbitrary JSON', async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 4, stringUnit: 'binary' }), (value) => {
        const json = JSON.stringify(value);
        fc.pre(!json.includes('"__proto__"'));
        // JSON has no -0.
        assert.deepEqual(throughWire(anyKind, value), JSON.parse(json));
      }),
    );
  });

  it('may have undefined members, which are omitted, or come from another realm', () => {
    assert.deepEqual(throughWire(anyKind, { a: 1, b: undefined }), { a: 1 });
    assert.deepEqual(throughWire(anyKind, runInNewContext('({ a: [1] })')), { a: [1] });
    assert.deepEqual(throughWire(anyKind, Object.assign(Object.create(null), { a: 1 })), { a: 1 });
    assert.deepEqual(throughWire(anyKind, runInNewContext('Uint8Array.of(7)')), Buffer.of(7));
  });

  const cyclic: { self?: unknown } = {};
  cyclic.self = { in: [cyclic] };
  const refused: readonly (readonly [unknown, string])[] = [
    [undefined, 'the value is undefined: store null, or delete the key'],
    [Number.NaN, 'the value is NaN: store it as text'],
    [Symbol('a'), 'the value is a symbol: only data can be stored'],
    [() => 1, 'the value is a function: only data can be stored'],
    ['a\ud800', 'the value is text with an unpaired surrogate: store its bytes'],
    [{ 'a\ud800': 1 }, 'the value is text with an unpaired surrogate: store its bytes'],
    [new Date(0), 'the value is an instance of Date: store its toISOString() or getTime()'],
    [Promise.resolve(1), 'the value is an instance of Promise: await it first'],
    [
      { user: new User() },
      'value.user is an instance of User: store a plain object, or use a view with a codec',
    ],
    [
      { a: [{ b: new Map() }] },
      'value.a[0].b is an instance of Map: store a plain object, or use a view with a codec',
    ],
    [
      { a: Float32Array.of(1) },
      'value.a is an instance of Float32Array: store a plain object, or use a view with a codec',
    ],
    [{ rates: [1, Infinity] }, 'value.rates[1] is Infinity: store it as text'],
    [[undefined], 'value[0] is undefined: store null, or delete the key'],
    [cyclic, 'the value has a circular reference at self.in[0]: remove the cycle'],
  ];
  for (const [value, message] of refused) {
    it(`is rejected if a round trip would change it: ${message}`, () => {
      assert.throws(() => throughWire(anyKind, value), {
        name: 'QuorateError',
        code: 'INVALID_VALUE',
        mayHaveApplied: false,
        message,
      });
    });
  }

  it('is rejected at any depth beyond the nesting limit', () => {
    for (const depth of [31, 100_000]) {
      let value: unknown = 1;
      for (let level = 0; level < depth; level++) value = [value];
      assert.throws(() => throughWire(anyKind, value), { message: /deeper than 30 levels/ });
    }
  });
});

describe('a codec', () => {
  it('rejects values of the wrong type at runtime', () => {
    const encode =
      <T>(codec: Codec<T>, value: unknown) =>
      () =>
        codec.encode(value as T);
    assert.throws(encode(text, { a: 1 }), {
      message: 'the value is an instance of Object, not text',
    });
    assert.throws(encode(text, null), { message: 'the value is null, not text' });
    assert.throws(encode(bytes, 'a'), { message: 'the value is text, not a Uint8Array' });
  });

  it('for JSON returns the result of its parser', () => {
    const born = json((value) => ({ at: new Date((value as { at: string }).at) }));
    assert.deepEqual(throughWire(born, { at: new Date(7) }), { at: new Date(7) });
    const users = json(() => new User());
    assert.deepEqual(throughWire(users, new User()), new User());
    assert.throws(() => json(String).encode(new Map() as never), { code: 'INVALID_VALUE' });
  });
});

it('json() refuses an invalid date instead of storing null', () => {
  assert.throws(() => json().encode({ at: new Date('soon') }), /value\.at is an invalid date/);
  assert.deepEqual(throughWire(json(), [{ toJSON: () => null }]), [null]);
});

it('an update without a codec keeps the kind of a string', () => {
  const codec = keepDigits(anyKind);
  assert.deepEqual(codec.encode({ value: 'ab', text: '"a"' }), { kind: 'json', json: 'ab' });
  for (const text of [undefined, '{}'])
    assert.deepEqual(codec.encode({ value: 'ab', text }), { kind: 'text', text: 'ab' });
});

it('an update keeps the spelling of each number that stays in its place', () => {
  const codec = keepDigits(anyKind);
  const numbers = '1.10,1.1,-0,1E18,1e+18,1000000000000000000,0.1000000000000000000001';
  const { value, text } = codec.decode(
    plainFromJsonText(`{"same":[${numbers}],"grown":[${numbers.replace(/,[^,]*$/, '')}]}`),
  );
  Object(value).grown.push(1e18, 1.1);
  assert.deepEqual(outgoingValue(codec.encode({ value, text })), {
    field: 16,
    text: text?.replace(/]}$/, ',1e+18,1.1]}'),
  });
});

it('an update copies no member to keep a long decimal in another', () => {
  const rows = [{ a: 2 }];
  const text = '{"price":1.00000000000000000001,"rows":[{"a":0}]}';
  const codec: Codec<unknown> = { ...anyKind, encode: (json) => ({ kind: 'json', json }) };
  const encoded = keepDigits(codec).encode({ value: { price: 1, rows }, text });
  assert.equal(Object(encoded).json.rows, rows);
});

describe('the size limit', () => {
  const limit = 1_048_576;
  const refusal = { code: 'INVALID_VALUE', message: /exceeds the limit of 1048576 bytes/ };

  it('stops the copy of a value that is far too large', () => {
    let reads = 0;
    const row = {
      get name() {
        reads++;
        return 'x'.repeat(1_000);
      },
    };
    // Written out, this value has a billion rows.
    const value = [1, 2, 3].reduce<unknown>((part) => new Array(1_000).fill(part), row);
    for (const codec of [anyKind, json()]) assert.throws(() => codec.encode(value), refusal);
    assert.ok(reads < 2_200, `${reads} reads`);
    assert.throws(() => json().encode(new Array(2 ** 32 - 1)), refusal);
  });

  it('counts the members of a wide object, except for undefined ones', () => {
    const wide = (member: unknown) =>
      Object.fromEntries(Array.from({ length: 250_000 }, (_, index) => [index, member]));
    assert.throws(() => anyKind.encode(wide(1)), refusal);
    assert.deepEqual(anyKind.encode(wide(undefined)), { kind: 'json', json: {} });
  });

  it('admits any value whose text has exactly that size', async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 4 }), (part) => {
        const value = [part, ''];
        value[1] = 'x'.repeat(limit - Buffer.byteLength(JSON.stringify(value)));
        for (const codec of [anyKind, json()]) assert.equal(codec.encode(value).kind, 'json');
      }),
    );
  });
});
