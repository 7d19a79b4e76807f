/** Tests descriptor-driven ProtoJSON conversion. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { GetResponse, PutRequest } from '../../../../generated/quorate/v1/key_value.ts';
import { jsonMethods } from '../../../../src/wire/schema/json-methods.ts';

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

  it('refuses text that would be read as another value', () => {
    const { prepare } = methodNamed('Put');
    const wrong = {
      ttl: ['30s5m', '30s 5s', '5ms'],
      expireTime: ['2030-02-31T00:00:00Z', '2030-02-29T00:00:00+01:00'],
      rawValue: ['hello world', 'hello', 'AP8=AP8='],
      key: ['0x10', '+15551234', '007', '1e3'],
    };
    for (const [name, texts] of Object.entries(wrong))
      for (const text of texts)
        assert.throws(() => prepare({ [name]: text }), { code: 'CONFIGURATION' }, text);
  });

  it('accepts the other spellings of ProtoJSON', () => {
    const decode = (request: object) =>
      PutRequest.decode(methodNamed('Put').prepare(request).request);
    for (const rawValue of ['+/8=', '-_8', '+/\r\n8=\n'])
      assert.deepEqual(decode({ rawValue }).valueForm?.value, Buffer.of(0xfb, 0xff));
    assert.equal(decode({ key: '70' }).keyForm?.value, 70);
    const { expireTime } = decode({ expireTime: '2028-02-29T01:00:00.123456789+01:00' });
    assert.deepEqual(expireTime, { seconds: 1_835_395_200n, nanos: 123_456_789 });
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

it('counts the entries of an import before it converts any', () => {
  const { prepare } =
    jsonMethods().find(({ name }) => name.endsWith('/ImportEntries')) ?? assert.fail();
  assert.ok(prepare({ entries: Array(8_192).fill({}) }).request.length > 8_192);
  const entries = Array(8_193).fill({ json: Number.NaN });
  assert.throws(() => prepare({ entries }), { message: /limited to 8192 entries/ });
});
