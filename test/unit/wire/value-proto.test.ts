import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Value as JsonValue } from '../../../generated/google/protobuf/struct.ts';
import { valueBytesMax } from '../../../src/base/limits.ts';
import {
  encodeStoredJson,
  exactFromWire,
  exactToWire,
  plainFromWire,
  plainToWire,
  type ValueForm,
  valueFromWire,
  valueToWire,
} from '../../../src/wire/value-proto.ts';
import {
  durationToMs,
  durationToWire,
  timestampToMs,
  writeTimeToWire,
} from '../../../src/wire/version-proto.ts';
import { fc } from '../../support/fast-check.ts';
import { textRecord, versionAt } from '../model/samples.ts';
import { comparable } from './frames.ts';

function refused(form: ValueForm | undefined, field: string): void {
  assert.throws(
    () => valueFromWire(form),
    (error: { code?: string; details?: unknown }) => {
      assert.equal(error.code, 'INVALID_VALUE');
      assert.deepEqual(error.details, { field, mayHaveApplied: false });
      return true;
    },
  );
}

function nested(depth: number): unknown {
  let value: unknown = 1;
  for (let level = 0; level < depth; level++) value = level % 2 === 0 ? [value] : { deeper: value };
  return value;
}

describe('a value on the wire', () => {
  it('round-trips with its kind', async () => {
    const forms: fc.Arbitrary<ValueForm> = fc.oneof(
      fc.string({ unit: 'binary' }).map((value) => ({ $case: 'value' as const, value })),
      fc.uint8Array().map((bytes) => ({ $case: 'rawValue' as const, value: Buffer.from(bytes) })),
      fc
        .jsonValue({ stringUnit: 'binary' })
        .filter((value) => !JSON.stringify(value).includes('"__proto__"'))
        // JSON text has no negative zero.
        .map((value) => ({ $case: 'json' as const, value: JSON.parse(JSON.stringify(value)) })),
    );
    await fc.assert(
      fc.property(forms, (form) => {
        assert.deepEqual(comparable(valueToWire(valueFromWire(form))), comparable(form));
        const plain = plainFromWire(form);
        assert.ok(plain);
        assert.deepEqual(comparable(plainToWire(plain)), comparable(form));
      }),
    );
  });

  it('may be empty, which is not the same as no value', () => {
    assert.equal(valueFromWire({ $case: 'value', value: '' }).bytes.length, 0);
    assert.deepEqual(valueToWire({ kind: 'text', bytes: new Uint8Array() }), {
      $case: 'value',
      value: '',
    });
    refused(undefined, 'value_form');
    assert.equal(plainFromWire(undefined), undefined);
  });

  it('is limited to 1 MiB, with JSON measured as text', () => {
    const bytes = Buffer.alloc(valueBytesMax);
    assert.equal(valueFromWire({ $case: 'rawValue', value: bytes }).bytes.length, valueBytesMax);
    refused({ $case: 'rawValue', value: Buffer.alloc(valueBytesMax + 1) }, 'raw_value');
    refused({ $case: 'value', value: 'é'.repeat(valueBytesMax / 2 + 1) }, 'value');
    const text = 'x'.repeat(valueBytesMax - 2);
    assert.equal(valueFromWire({ $case: 'json', value: text }).bytes.length, valueBytesMax);
    refused({ $case: 'json', value: `${text}x` }, 'json');
  });

  it('may be as deep as the generated code can read', () => {
    let value: unknown = 1;
    for (let level = 0; level < 30; level++) value = { deeper: value };
    assert.ok(valueFromWire({ $case: 'json', value }));
    const encoded = JsonValue.encode(JsonValue.wrap(value)).finish();
    assert.deepEqual(JsonValue.unwrap(JsonValue.decode(encoded)), value);
  });

  it('is rejected for non-finite numbers or excessive nesting', () => {
    for (const value of [Number.NaN, Number.POSITIVE_INFINITY, { a: [Number.NEGATIVE_INFINITY] }]) {
      refused({ $case: 'json', value }, 'json');
    }
    assert.ok(valueFromWire({ $case: 'json', value: nested(30) }));
    refused({ $case: 'json', value: nested(31) }, 'json');
    refused({ $case: 'json', value: nested(50_000) }, 'json');
  });
});

describe('JSON text that repeats a member', () => {
  const hiding = (json: string) =>
    ({ $case: 'jsonText', value: `{"a":${json},"\\u0061":1}` }) as const;
  const nested = (levels: number) => `${'['.repeat(levels)}${']'.repeat(levels)}`;
  const invalid = [
    [nested(30), /nested deeper than 30 levels/],
    [nested(500_000), /nested deeper than 30 levels/],
    [`${'{"b":'.repeat(30)}1${'}'.repeat(30)}`, /nested deeper than 30 levels/],
    ['1e999', /beyond the range of a double/],
    ['{"\\ud800":1}', /unpaired surrogate/],
  ] as const;

  it('is stored as it was sent if every member is valid', () => {
    const texts = ['"{:["', '"\\\\"', `"${'\\"['.repeat(300_000)}"`];
    for (const form of [nested(29), '{}', ...texts].map(hiding)) {
      assert.equal(Buffer.from(valueFromWire(form).bytes).toString(), form.value);
    }
  });

  it('is refused if the earlier member is invalid', () => {
    for (const [json, message] of invalid) {
      assert.throws(() => valueFromWire(hiding(json)), { code: 'INVALID_VALUE', message });
    }
  });

  it('is restored, read and exported even then, because earlier releases stored it', () => {
    for (const form of invalid.map(([json]) => hiding(json))) {
      const stored = exactFromWire(form);
      assert.deepEqual(exactToWire(stored), form);
      const encoded = encodeStoredJson(stored) ?? assert.fail();
      assert.deepEqual(JsonValue.unwrap(JsonValue.decode(encoded)), { a: 1 });
    }
  });
});

describe('times on the wire', () => {
  it('round-trip to the millisecond', () => {
    const timestamp = writeTimeToWire(textRecord(versionAt(123)));
    assert.deepEqual(timestamp, { seconds: 1_767_225_600n, nanos: 123_000_000 });
    assert.equal(timestampToMs(timestamp), 1_767_225_600_123);
    assert.equal(writeTimeToWire(undefined), undefined);
    assert.equal(durationToMs(durationToWire(61_234)), 61_234);
    assert.equal(durationToWire(undefined), undefined);
  });

  it('reject a JSON member that the generated code would drop', () => {
    const json: unknown = JSON.parse('[{"a": {"__proto__": 1}}]');
    const refusal = { code: 'INVALID_VALUE', message: /__proto__/ };
    assert.throws(() => plainToWire({ kind: 'json', json }), refusal);
    assert.throws(() => valueFromWire({ $case: 'json', value: json }), refusal);
  });

  it('reject JSON with a lone surrogate, which encoding would replace', () => {
    for (const json of ['\ud800', [{ a: '\udc00' }], { '\ud83d': 1 }]) {
      const refusal = { code: 'INVALID_VALUE', message: /an unpaired surrogate/ };
      assert.throws(() => plainToWire({ kind: 'json', json }), refusal);
    }
  });
});
