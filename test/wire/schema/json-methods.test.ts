/** Tests descriptor-driven ProtoJSON conversion. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { GetResponse, PutRequest } from '../../../generated/quorate/v1/key_value.ts';
import { jsonMethods } from '../../../src/wire/schema/json-methods.ts';

function methodNamed(name: string) {
  const method = jsonMethods().find((each) => each.name === `quorate.v1.KeyValueService/${name}`);
  assert.ok(method !== undefined);
  return method;
}

describe('a method in JSON', () => {
  it('accepts field names in snake case or camel case', () => {
    const { prepare } = methodNamed('Put');
    for (const request of [
      { text_key: 'a', json: { b: [null] }, ttl: '1.5s' },
      { textKey: 'a', json: { b: [null] }, ttl: '1.5s' },
    ]) {
      const decoded = PutRequest.decode(prepare(request).request);
      assert.deepEqual(decoded.keyForm, { $case: 'textKey', value: 'a' });
      assert.deepEqual(decoded.valueForm, { $case: 'json', value: { b: [null] } });
      assert.deepEqual(decoded.ttl, { seconds: 1n, nanos: 500_000_000 });
    }
  });

  it('encodes timestamps as text and bytes as base64', () => {
    const answer = GetResponse.fromPartial({
      found: true,
      valueForm: { $case: 'rawValue', value: Buffer.of(0, 255) },
      writeTime: { seconds: 1n, nanos: 0 },
    });
    const json = JSON.parse(
      methodNamed('Get').prepare({}).format(GetResponse.encode(answer).finish()),
    );
    assert.deepEqual(json, { found: true, rawValue: 'AP8=', writeTime: '1970-01-01T00:00:01Z' });
  });

  it('lists the valid alternatives in errors', () => {
    const wrong: readonly (readonly [unknown, RegExp])[] = [
      [{ keey: 7 }, /"keey" is unknown; it takes key, text_key, /],
      [{ key: 'abc' }, /PutRequest\.key .*expected number/],
      [{ consistency: 'MOST' }, /"MOST"; it takes UNSPECIFIED, ONE, TWO, THREE, QUORUM, ALL$/],
      [{ ttl: '2 seconds' }, /write seconds such as "1\.5s"$/],
    ];
    for (const [request, message] of wrong) {
      const call = () => methodNamed('Put').prepare(request);
      assert.throws(call, { code: 'CONFIGURATION', message });
    }
  });
});
