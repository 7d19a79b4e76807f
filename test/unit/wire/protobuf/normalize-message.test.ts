import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { decodeImport } from '../../../../src/wire/codecs/entry-proto.ts';
import { PipelineCallReader } from '../../../../src/wire/codecs/pipeline-call-codec.ts';
import { decodeRequest } from '../../../../src/wire/codecs/request-codec.ts';
import { outgoingValue } from '../../../../src/wire/value-proto.ts';

/** A length-delimited field. */
const field = (number: number, ...parts: readonly Uint8Array[]): Buffer =>
  Buffer.from(new BinaryWriter().tag(number, 2).bytes(Buffer.concat(parts)).finish());

const noKind = Buffer.of();
const nullValue = Buffer.of(8, 0);
const name = field(1, Buffer.from('a'));
const list = (...items: readonly Buffer[]): Buffer =>
  field(6, ...items.map((item) => field(1, item)));
const struct = (value: Buffer): Buffer => field(5, field(1, name, field(2, value)));

/** A PutRequest or an Entry: both have `text_key` and `json` under the same numbers. */
const withJson = (...occurrences: readonly Uint8Array[]): Buffer =>
  Buffer.concat([field(2, Buffer.from('key')), ...occurrences.map((value) => field(6, value))]);

function storedText(put: Buffer): string {
  const request = decodeRequest('put', put);
  assert.ok('value' in request && request.value !== undefined);
  return Buffer.from(request.value.bytes).toString();
}

describe('a JSON value with no kind', () => {
  const routes: Readonly<Record<string, (message: Buffer) => unknown>> = {
    Put: (put) => decodeRequest('put', put),
    Pipeline: (put) => new PipelineCallReader(field(1, field(3, put))).next()?.request(),
    ImportEntries: (entry) => decodeImport(field(1, entry)),
  };
  const messages: Readonly<Record<string, Buffer>> = {
    'at the top': withJson(noKind),
    'with only an unknown field': withJson(field(7)),
    'with a kind of the wrong wire type': withJson(field(1)),
    'in a list': withJson(list(noKind, nullValue)),
    'in a list, with an unknown field': withJson(list(nullValue, field(7))),
    'in a struct': withJson(struct(noKind)),
    'as a member without a value': withJson(field(5, field(1, name))),
    'deeply nested': withJson(struct(list(list(struct(noKind))))),
    'after merging': withJson(list(struct(noKind)), list(nullValue)),
  };
  for (const [route, decode] of Object.entries(routes)) {
    it(`is rejected by ${route}`, () => {
      for (const [place, message] of Object.entries(messages)) {
        assert.throws(() => decode(message), { code: 'INVALID_VALUE', message: /no kind/ }, place);
      }
    });
  }

  it('differs from null, empty containers and a value that merging completes', () => {
    assert.equal(storedText(withJson(nullValue)), 'null');
    assert.equal(
      storedText(withJson(list(list(), field(5), struct(nullValue)))),
      '[[],{},{"a":null}]',
    );
    assert.equal(storedText(withJson(noKind, list(), noKind)), '[]');
  });

  it('is not sent for undefined from a custom codec, which is stored as JSON.stringify writes it', () => {
    for (const json of [
      undefined,
      [1, undefined],
      { a: [Array(2)], b: undefined },
      { b: undefined },
    ]) {
      const value = outgoingValue({ kind: 'json', json });
      assert.ok('encoded' in value);
      assert.equal(storedText(withJson(value.encoded)), JSON.stringify(json) ?? 'null');
    }
  });
});

it('names the limit on nesting, however deep a JSON value is', () => {
  for (const wrap of [list, struct]) {
    const nested = (levels: number) =>
      withJson(Array.from({ length: levels }).reduce<Buffer>((inner) => wrap(inner), nullValue));
    assert.match(storedText(nested(30)), /null/);
    for (const levels of [31, 34, 50, 1_000]) {
      const refusal = { code: 'INVALID_VALUE', message: 'json is nested deeper than 30 levels' };
      assert.throws(() => storedText(nested(levels)), refusal);
      if (levels >= 50) assert.throws(() => decodeImport(field(1, nested(levels))), refusal);
    }
  }
});
