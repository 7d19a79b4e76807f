import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Value } from '../../../../generated/google/protobuf/struct.ts';
import { decodeText } from '../../../../src/base/bytes.ts';
import { valueBytesMax } from '../../../../src/base/limits.ts';
import { decodeWithGeneratedCode } from '../../../../src/wire/codecs/request-codec.ts';
import { decodeJsonText } from '../../../../src/wire/json/json-decoder.ts';
import { encodeJsonText } from '../../../../src/wire/json/json-encoder.ts';
import { encodePlainJson } from '../../../../src/wire/json/plain-json-encoder.ts';
import { encodedJsonBytesMax, jsonDepthMax } from '../../../../src/wire/json/value-size.ts';
import { outgoingValue } from '../../../../src/wire/value-proto.ts';
import { fc } from '../../../support/fast-check.ts';
import { catalog, corruption, jsonTree, protobufOf, textOf } from './json-samples.ts';

const generatedEncoding = (json: unknown) => Buffer.from(Value.encode(Value.wrap(json)).finish());

/** Returns whether the text was converted, in which case the result equals the generated code's. */
function encodes(text: Buffer | string): boolean {
  const bytes = Buffer.from(text);
  const encoded = encodeJsonText(bytes);
  if (encoded === undefined) return false;
  assert.ok(encoded.equals(generatedEncoding(JSON.parse(decodeText(bytes) ?? ''))));
  return true;
}

/** Returns whether the Value was converted, in which case the generated code stores the same text. */
function decodes(encoded: Buffer): boolean {
  const text = decodeJsonText(encoded);
  if (text === undefined) return false;
  const put = new BinaryWriter().uint32(18).string('key').uint32(50).bytes(encoded).finish();
  const request = decodeWithGeneratedCode('put', Buffer.from(put));
  assert.ok('value' in request && request.value !== undefined);
  assert.ok(text.equals(request.value.bytes));
  return true;
}

/** Checks samples, and requires that at least a twentieth is converted and a twentieth declined. */
async function checkBothOutcomes<Sample>(
  samples: fc.Arbitrary<Sample>,
  isConverted: (sample: Sample) => boolean,
): Promise<void> {
  const numRuns = 2_000;
  let converted = 0;
  const check = (sample: Sample) => {
    if (isConverted(sample)) converted++;
  };
  await fc.assert(fc.property(samples, check), { numRuns });
  assert.ok(Math.min(converted, numRuns - converted) > numRuns / 20, `${converted} converted`);
}

const nested = (depth: number, open: string, close: string) =>
  `${open.repeat(depth)}1${close.repeat(depth)}`;
const wideObject = (...names: readonly string[]) => ({
  members: [...Array.from({ length: 200 }, (_, index) => `"n${index}"`), ...names].map(
    (name) => [name, { text: '1' }] as const,
  ),
});

describe('one-pass JSON encoding', () => {
  it('matches the generated encoder or declines', async () => {
    const gap = fc.constantFrom('', '', ' ', '\r\n\t');
    await checkBothOutcomes(fc.tuple(jsonTree, gap), (parts) => encodes(textOf(...parts)));
  });

  it('declines corrupted text that is no longer JSON', async () => {
    await checkBothOutcomes(fc.tuple(jsonTree, corruption), ([tree, corrupt]) =>
      encodes(corrupt(Buffer.from(textOf(tree)))),
    );
    const malformed = ['', '-', '01', '1.', '.5', '1e', '1e+', '+1', '- 1', '1.2.3', 'tru', '1 2'];
    for (const text of [...malformed, '[1,]', '{"a":1,}', '{"a"}', '"\n"', '"\\x"', '\ufeff1']) {
      assert.equal(encodes(text), false, text);
    }
  });
});

describe('one-pass JSON decoding', () => {
  it('matches the generated decoder or declines', async () => {
    await checkBothOutcomes(jsonTree, (tree) => decodes(protobufOf(tree)));
  });

  it('declines corrupted input that the generated decoder rejects', async () => {
    await checkBothOutcomes(fc.tuple(jsonTree, corruption), ([tree, corrupt]) =>
      decodes(corrupt(protobufOf(tree))),
    );
  });
});

describe("the client's one-pass JSON conversion", () => {
  it('encodes like the generated encoder or declines', async () => {
    await checkBothOutcomes(jsonTree, (tree) => {
      const json: unknown = JSON.parse(textOf(tree));
      const encoded = encodePlainJson(json);
      assert.ok(encoded?.equals(generatedEncoding(json)) ?? true);
      return encoded !== undefined;
    });
  });
});

describe("the client's one-pass JSON encoding", () => {
  it('is unaffected by a getter that encodes another value', () => {
    const json = {
      before: 'text',
      get inner() {
        outgoingValue({ kind: 'json', json: ['another', 'value'] });
        return 1;
      },
    };
    assert.deepEqual(encodePlainJson(json), generatedEncoding({ before: 'text', inner: 1 }));
  });

  it('returns bytes that the next value does not overwrite', () => {
    const first = encodePlainJson(['first']);
    encodePlainJson({ second: 2 });
    assert.deepEqual(first, generatedEncoding(['first']));
  });

  it('omits inherited members', () => {
    const inherited = { value: 1, enumerable: true, configurable: true };
    Object.defineProperty(Object.prototype, 'inherited', inherited);
    const encoded = encodePlainJson({ own: 1 });
    Reflect.deleteProperty(Object.prototype, 'inherited');
    assert.deepEqual(encoded, generatedEncoding({ own: 1 }));
  });

  it('declines a value that outgrows its buffer', () => {
    for (const item of [1, true, '', 'short', 'é', 'é'.repeat(100), [], { a: {} }]) {
      assert.equal(
        encodePlainJson(['a'.repeat(encodedJsonBytesMax - 20), ...Array(99).fill(item)]),
        undefined,
      );
    }
    assert.equal(encodePlainJson(['€'.repeat(encodedJsonBytesMax), 1]), undefined);
  });
});

describe('one-pass JSON conversion in both directions', () => {
  const outcomes = (json: unknown) => [
    encodes(JSON.stringify(json)),
    decodes(generatedEncoding(json)),
  ];

  it('converts ordinary documents', () => {
    for (const json of [catalog(2_000), { '': [] }, {}, 0, -1.5e300, '\0'.repeat(20_000)]) {
      assert.deepEqual(outcomes(json), [true, true]);
    }
  });

  it('finds a repeated name in a wide object', () => {
    for (const [tree, expected] of [
      [wideObject(), true],
      [wideObject('"n7"'), false],
    ] as const) {
      assert.deepEqual([encodes(textOf(tree)), decodes(protobufOf(tree))], [expected, expected]);
    }
  });

  it('stops at the nesting limit', () => {
    for (const [open, close] of [
      ['[', ']'],
      ['{"a":', '}'],
    ] as const) {
      assert.deepEqual(outcomes(JSON.parse(nested(jsonDepthMax, open, close))), [true, true]);
      assert.deepEqual(outcomes(JSON.parse(nested(jsonDepthMax + 1, open, close))), [false, false]);
      assert.equal(encodes(nested(100_000, open, close)), false);
      assert.ok(encodePlainJson(JSON.parse(nested(jsonDepthMax, open, close))));
      assert.equal(encodePlainJson(JSON.parse(nested(jsonDepthMax + 1, open, close))), undefined);
    }
  });

  it('stops at the limit on the size of the text', () => {
    assert.equal(decodes(generatedEncoding('a'.repeat(valueBytesMax - 2))), true);
    assert.equal(decodes(generatedEncoding('a'.repeat(valueBytesMax - 1))), false);
    assert.equal(decodes(generatedEncoding('\0'.repeat(valueBytesMax))), false);
    assert.ok(encodePlainJson('a'.repeat(valueBytesMax - 2)));
    const longestNumbers = Array(Math.ceil(valueBytesMax / 26)).fill(-1.2345678901234567e-6);
    assert.ok(encodePlainJson(longestNumbers.slice(2)));
    assert.equal(encodePlainJson(longestNumbers), undefined);
    assert.equal(encodePlainJson('\0'.repeat(Math.ceil(valueBytesMax / 6))), undefined);
  });

  it('stops at the limit on the encoded size', () => {
    // Each digit takes 11 bytes, and the list and the long string have heads of 5 and 6 bytes.
    const digits = Array(Math.floor(encodedJsonBytesMax / 11) - 20).fill(1);
    const padding = 'a'.repeat(encodedJsonBytesMax - digits.length * 11 - 11);
    assert.equal(generatedEncoding([...digits, padding]).length, encodedJsonBytesMax);
    assert.ok(encodes(JSON.stringify([...digits, padding])));
    assert.ok(decodeJsonText(generatedEncoding([...digits, padding])));
    assert.deepEqual(outcomes([...digits, `${padding}a`]), [false, false]);
    assert.equal(encodePlainJson([...digits, `${padding}a`]), undefined);
  });
});
