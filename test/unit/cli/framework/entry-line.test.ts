import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { Entry } from '../../../../generated/quorate/v1/cluster.ts';
import { encodeText } from '../../../../src/base/bytes.ts';
import { expireTimeMsMax } from '../../../../src/base/limits.ts';
import { parseRecord } from '../../../../src/cli/backup/formats/json-record.ts';
import { entryFromFields, formatEntryLine } from '../../../../src/cli/framework/entry-line.ts';
import { importedEntry, toEntryResult } from '../../../../src/client/transport/responses.ts';
import { byteOrderedPartitioner } from '../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../src/model/ring.ts';
import { expiringValue, type Value } from '../../../../src/model/versioned-value.ts';
import { entryFromWire, entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { valueFromJsonText, valueFromWire } from '../../../../src/wire/value-proto.ts';
import { fc } from '../../../support/fast-check.ts';
import { arbitraryKey, arbitraryVersion } from '../../model/samples.ts';

function parseEntryLine(line: string) {
  const fields = parseRecord(Buffer.from(line));
  return typeof fields === 'string' ? fields : entryFromFields(fields);
}

const ring = new Ring({
  epoch: 1,
  partitioner: byteOrderedPartitioner,
  replicationFactor: 3,
  owners: evenOwners(['a', 'b', 'c']),
});

const texts = fc.oneof(
  fc.string({ unit: 'grapheme' }),
  fc.constantFrom(
    '',
    '\u2028',
    '\n',
    '\ufeffa',
    '\0',
    'text:63',
    'text:text:1',
    'text:hex:00',
    'text:a',
    'hex:00',
    '63',
    '"\\',
  ),
);
const keys = fc.oneof(
  arbitraryKey,
  fc.nat(300).map((number) => encodeText(String(number))),
  texts.filter((text) => text !== '').map(encodeText),
);
const values: fc.Arbitrary<Value> = fc
  .tuple(
    fc.oneof(
      texts.map((text) => valueFromWire({ $case: 'value', value: text })),
      fc.uint8Array().map((bytes) => ({ kind: 'bytes', bytes }) as const),
      fc
        .jsonValue({ maxDepth: 4 })
        .filter((json) => !JSON.stringify(json).includes('"__proto__"'))
        .map((json) => valueFromWire({ $case: 'json', value: json })),
      fc
        .constantFrom('{"id": 12345678901234567890}', '{"b":1,"1":2}', '[1.0, 1e2]', '"\\u0061"')
        .map((text) => valueFromJsonText(encodeText(text))),
    ),
    fc.option(fc.integer({ min: 1, max: expireTimeMsMax }), { nil: undefined }),
  )
  .map(([value, expireTimeMs]) => expiringValue(value, expireTimeMs));

/** Round-trips a record through the wire format and an export line. */
function afterTheWay(key: Uint8Array, record: Parameters<typeof entryToWire>[0]['record']) {
  const out = Entry.decode(Entry.encode(entryToWire({ key, record }, ring)).finish());
  const line = formatEntryLine(toEntryResult(out));
  assert.ok(!line.includes('\n'));
  const parsed = parseEntryLine(line);
  assert.ok(typeof parsed !== 'string', `${parsed}: ${line}`);
  return entryFromWire(Entry.decode(Entry.encode(importedEntry(parsed)).finish()));
}

describe('a line of an export', () => {
  it('round-trips every key, version, value, expiry and tombstone', async () => {
    const records = fc.option(values, { nil: undefined });
    await fc.assert(
      fc.property(keys, arbitraryVersion, records, (key, version, value) => {
        const { key: sameKey, record } = afterTheWay(key, { version, value });
        assert.deepEqual(Buffer.from(sameKey), Buffer.from(key));
        assert.deepEqual(record.version, version);
        assert.equal(record.value?.kind, value?.kind);
        assert.equal(record.value?.expireTimeMs, value?.expireTimeMs);
        assert.deepEqual(
          record.value && Buffer.from(record.value.bytes),
          value && Buffer.from(value.bytes),
        );
      }),
    );
  });

  const good = {
    key: 'a',
    tombstone: false,
    kind: 'text',
    value: 'v',
    version: '0000019b00000000-replica0',
  };
  const { value: _value, kind: _kind, ...bare } = good;
  const damaged: readonly (readonly [string, string, RegExp])[] = [
    ['cut short', JSON.stringify(good).slice(0, -3), /not a JSON object/],
    ['ended by a comma', '{"key": "a", "value": 1,}', /remove the trailing comma/],
    ['followed by a comma', '{"key": "a", "value": 1},', /remove the trailing comma/],
    ['in single quotes', "{'key': 'a'}", /strings need double quotes/],
    ['without a comma', '{"key": "a" "value": 1}', /\(expected ',' .* at position 12\)$/],
    ['with a bare word', '{"key": "a", "value": secret}', /\(unexpected token 's'\)$/],
    ['no object', '7', /not a JSON object/],
    ['an array', '[]', /not a JSON object/],
    ['without a key', JSON.stringify({ ...good, key: '' }), /has no key/],
    ['with another key', JSON.stringify({ ...good, key: 'hex:0' }), /has no key/],
    ['without a version', JSON.stringify({ ...good, version: undefined }), /no version/],
    ['with a short version', JSON.stringify({ ...good, version: '9b-replica0' }), /no version/],
    ['without a value', JSON.stringify(bare), /neither a value nor a tombstone/],
    ['with both', JSON.stringify({ ...good, tombstone: true }), /a tombstone with a value/],
    ['of no kind', JSON.stringify({ ...good, kind: 'txt' }), /unknown kind txt/],
    ['with no text', JSON.stringify({ ...good, value: 7 }), /value is not text/],
    ['with wrong bytes', JSON.stringify({ ...good, kind: 'bytes', value: '*' }), /not base64/],
    ['with a wrong time', JSON.stringify({ ...good, expireTime: 'soon' }), /is not a time/],
  ];
  for (const [what, line, why] of damaged) {
    it(`is rejected when it is ${what}`, () => {
      const found = parseEntryLine(line);
      assert.ok(typeof found === 'string', line);
      assert.match(found, why);
    });
  }

  it('from the first release maps to current keys', () => {
    const path = new URL(
      '../../../../../test/fixtures/export-with-number-keys.ndjson',
      import.meta.url,
    );
    const lines = readFileSync(path, 'utf8').trimEnd().split('\n');
    const keys = lines.map((line) => {
      const entry = parseEntryLine(line);
      assert.ok(typeof entry !== 'string', line);
      const { key, value } = entry;
      const shown = typeof key === 'string' ? key : `bytes ${Buffer.from(key).toString('hex')}`;
      return [shown, value?.kind === 'text' ? value.text : value?.kind];
    });
    assert.deepEqual(keys, [
      ['bytes 00ff', 'bytes'],
      ['7', 'the number 7'],
      ['200', 'the text 200, newer'],
      ['256', 'the text 256'],
      ['55', 'the text 7'],
      ['63', 'the number 63'],
      ['97', 'the letter a'],
      ['bytes 610a62', 'a text with a line feed'],
      ['gone', undefined],
      ['hex:00', 'a text that looks like bytes'],
      ['name', 'a text named text'],
      ['text:1', 'a text that looks like a text'],
      ['user:1', 'json'],
      ['200', 'the number 200'],
    ]);
  });

  it('is accepted when it is valid', () => {
    assert.ok(typeof parseEntryLine(JSON.stringify(good)) !== 'string');
    assert.ok(typeof parseEntryLine(JSON.stringify({ ...bare, tombstone: true })) !== 'string');
  });
});
