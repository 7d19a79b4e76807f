/** Seeded differential tests of the request codecs against the descriptor-driven protobuf-es decoder. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type DescMessage,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
} from '@bufbuild/protobuf';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { PipelineCallReader } from '../../../../src/wire/codecs/pipeline-call-codec.ts';
import { decodeWithGeneratedCode } from '../../../../src/wire/codecs/request-codec.ts';
import {
  flatShape,
  type MessageShape,
  requestShapes,
} from '../../../../src/wire/protobuf/message-shapes.ts';
import { contracts } from '../../../../src/wire/schema/contract-registry.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { fc } from '../../../support/fast-check.ts';

type MethodName = keyof typeof methods;

function requestType(name: MethodName): DescMessage {
  const [, service = ''] = methods[name].path.split('/');
  return contracts().registry.getService(service)?.method[name]?.input ?? assert.fail(name);
}

const encode = (type: DescMessage, json: JsonValue) => toBinary(type, fromJson(type, json));

/** The result in a comparable form, or the error code. */
function outcome(decode: () => unknown): unknown {
  try {
    return structuredClone(decode());
  } catch (error: unknown) {
    return QuorateError.from(error).code;
  }
}

/** The canonical encoding of what the reference reads; `undefined` if it rejects the bytes. */
function canonical(type: DescMessage, bytes: Uint8Array): Buffer | undefined {
  try {
    return Buffer.from(toBinary(type, fromBinary(type, bytes, { readUnknownFields: false })));
  } catch {
    return undefined;
  }
}

const keys = [{ key: 7 }, { textKey: 'ключ' }, { rawKey: '/wA=' }, { consistency: 'QUORUM' }];
const ttls = [{ ttl: '5s' }, { ttl: '0.5s' }];
const jsons = [null, 1, true, 'x', [1], [[2], {}], { a: { b: 1 } }, { a: [], c: 2 }].map(
  (json) => ({ json }),
);
const fragments = {
  get: [...keys, { explain: true }],
  put: [
    ...keys,
    ...keys,
    ...ttls,
    ...jsons,
    { value: 'é' },
    { rawValue: 'AA==' },
    { ifAbsent: true },
    { expireTime: '2030-01-31T12:00:00Z' },
    { expireTime: '1970-01-01T00:00:00.5Z' },
  ],
  delete: [...keys, { ifPresent: true }, { ifVersion: '0000000000000001-a' }],
  increment: [...keys, ...ttls, { by: '-9007199254740993' }],
  expire: [...keys, ...ttls, { persist: true }],
  list: [{ prefix: 'p' }, { range: { start: 'a' } }, { range: { end: 'z' } }, { limit: 3 }],
  watch: [{ prefix: 'p' }, { key: 7 }, { textKey: 'k' }, { includeCurrent: true }],
} as const;

const unknownFields = ['f80101', 'fa010161', 'fd0100000000', 'fb010801fc01'];
/** Tag 0, field 0, a stray and a mismatched end-group, wire type 7, and an overflowing tag. */
const malformedFields = ['00', '0200', 'fc01', 'fb01f401', 'ff01', '92808080100161'];

function messages(name: keyof typeof fragments): fc.Arbitrary<Buffer> {
  const known = fragments[name].map((json) => encode(requestType(name), json as JsonValue));
  const odd = [...unknownFields, ...malformedFields].map((hex) => Buffer.from(hex, 'hex'));
  const field = fc.oneof(
    { arbitrary: fc.constantFrom(...known), weight: 20 },
    fc.constantFrom(...odd),
  );
  return fc.array(field, { minLength: 1, maxLength: 8 }).map((fields) => Buffer.concat(fields));
}

const runs = { numRuns: 1_000 };

describe('request decoders agree with the reference decoder', () => {
  for (const name of Object.keys(fragments) as (keyof typeof fragments)[]) {
    it(`on reordered, repeated, unknown, malformed and truncated fields of ${name}`, async () => {
      const decode = methods[name].requestDeserialize;
      const decodeCanonical =
        name === 'list' || name === 'watch'
          ? decode
          : decodeWithGeneratedCode.bind(undefined, name);
      let accepted = 0;
      const property = fc.property(
        messages(name),
        fc.constantFrom(0, 0, 0, 0, 1, 2),
        (whole, cut) => {
          const bytes = whole.subarray(0, whole.length - cut);
          const reference = canonical(requestType(name), bytes);
          const expected = reference
            ? outcome(() => decodeCanonical(reference))
            : 'INVALID_ARGUMENT';
          assert.deepEqual(
            outcome(() => decode(bytes)),
            expected,
            bytes.toString('hex'),
          );
          if (typeof expected !== 'string') accepted++;
        },
      );
      await fc.assert(property, runs);
      assert.ok(accepted > runs.numRuns / 5, `only ${accepted} valid requests`);
    });
  }

  it('on transaction steps whose fields are repeated, unknown or malformed', async () => {
    const type = requestType('transact');
    const stepType = type.field['steps']?.message ?? assert.fail();
    const puts = [...jsons, ...ttls, { value: 'é' }].map((put) => ({ put }));
    const known = [...keys.slice(0, 3), ...puts, { delete: true }, { ifAbsent: true }];
    const odd = [...unknownFields, ...malformedFields].map((hex) => Buffer.from(hex, 'hex'));
    const field = fc.oneof(
      {
        arbitrary: fc.constantFrom(...known.map((json) => encode(stepType, json as JsonValue))),
        weight: 20,
      },
      fc.constantFrom(...odd),
    );
    const decode = (bytes: Buffer) => outcome(() => methods.transact.requestDeserialize(bytes));
    let accepted = 0;
    const property = fc.property(fc.array(field, { minLength: 2, maxLength: 8 }), (fields) => {
      const bytes = Buffer.from(
        new BinaryWriter().uint32(10).bytes(Buffer.concat(fields)).finish(),
      );
      const reference = canonical(type, bytes);
      const expected = reference ? decode(reference) : 'INVALID_ARGUMENT';
      assert.deepEqual(decode(bytes), expected, bytes.toString('hex'));
      if (typeof expected !== 'string') accepted++;
    });
    await fc.assert(property, runs);
    assert.ok(accepted > runs.numRuns / 5, `only ${accepted} valid requests`);
  });

  it('on pipeline calls whose request is split over several fields', async () => {
    const part = fc.oneof(
      fc.tuple(fc.constant(18), messages('get')),
      fc.tuple(fc.constant(26), messages('put')),
    );
    const decode = (bytes: Buffer) =>
      outcome(() => new PipelineCallReader(bytes).next()?.request());
    const property = fc.property(fc.array(part, { maxLength: 3 }), (parts) => {
      const writer = new BinaryWriter().uint32(10).fork();
      for (const [tag, body] of parts) writer.uint32(tag).bytes(body);
      const bytes = Buffer.from(writer.join().finish());
      const reference = canonical(requestType('pipeline'), bytes);
      fc.pre(reference !== undefined);
      assert.deepEqual(decode(bytes), decode(reference));
    });
    await fc.assert(property, runs);
  });

  it('on which request fields are nested messages', () => {
    const checked = new Set<DescMessage>();
    const check = (type: DescMessage, shape: MessageShape): void => {
      if (checked.has(type)) return;
      checked.add(type);
      const fields = type.fields.filter(({ message }) => message !== undefined);
      assert.deepEqual(
        new Set(Object.keys(shape.nested).map(Number)),
        new Set(fields.map(({ number }) => number)),
        type.name,
      );
      for (const { number, message, fieldKind, oneof } of fields) {
        assert.equal(shape.repeated === number, fieldKind !== 'message', type.name);
        if (oneof) assert.equal(shape.oneof?.length, oneof.fields.length, type.name);
        if (message && fieldKind !== 'map') check(message, shape.nested[number] ?? assert.fail());
      }
    };
    const shapes: Partial<Record<MethodName, MessageShape>> = {
      ...requestShapes,
      // Each step is decoded by itself.
      transact: { nested: { 1: requestShapes.transactStep }, repeated: 1 },
    };
    for (const name of Object.keys(methods) as MethodName[]) {
      if (name !== 'pipeline') check(requestType(name), shapes[name] ?? flatShape);
    }
  });
});

it('rejects a JSON member named __proto__, but accepts the same text elsewhere', () => {
  const put = (json: string) =>
    methods.put.requestDeserialize(
      Buffer.from(encode(requestType('put'), { textKey: '__proto__', json: JSON.parse(json) })),
    );
  assert.throws(() => put('[{"a":{"__proto__":1}}]'), { code: 'INVALID_VALUE' });
  assert.equal(put('{"nine_char":"__proto__"}').kind, 'put');
});
