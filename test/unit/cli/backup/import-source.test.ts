import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { gzipSync } from 'node:zlib';
import type { SourceOptions } from '../../../../src/cli/backup/import-source.ts';
import { murmur3 } from '../../../../src/model/murmur3.ts';
import { readImport } from '../../../support/cli/read-import.ts';
import { temporaryFolder } from '../../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());
const read = (content: string | Uint8Array, options?: Partial<SourceOptions>, name = 'input') =>
  readImport(join(folder.path, name), content, options);

describe('import formats', () => {
  const expected = { city: '(à Zürich), "CH"', zip: '007' };
  const pairs = Object.entries(expected).map(([key, value]) => ({ key, value }));
  const lines = (records: readonly object[]) =>
    records.map((record) => `${JSON.stringify(record)}\n`).join('');
  const indented = (records: readonly object[]) =>
    records.map((record) => `${JSON.stringify(record, undefined, 2)}\n`).join('');
  const cell = '"(à Zürich), ""CH"""';
  const samples = {
    CSV: `key,value\ncity,${cell}\nzip,007\n`,
    'padded CSV': `key, value\ncity, ${cell}\nzip, 007\n`,
    'a spreadsheet': `sep=;\nSettings;;;\n;;;\nNote;Value;Key;\nx;${cell};city;\n;;;\n;007;zip;\n`,
    TSV: `key\tvalue\ncity\t${expected.city}\nzip\t007\n`,
    'a JSON object': JSON.stringify(expected),
    'an indented JSON object': JSON.stringify(expected, undefined, 2),
    'a JSON array': JSON.stringify(pairs, undefined, 2),
    'an array of pairs': JSON.stringify(Object.entries(expected)),
    'JSON lines': lines(pairs),
    "jq '.[]'": indented(pairs),
    "jq '.[]' with trailing spaces": indented(pairs).replaceAll('\n', ' \n'),
    "jq '.[]' of pairs": indented(Object.entries(expected)),
    "jq -c '.[]' of pairs": lines(Object.entries(expected)),
    'list -o json': lines(pairs.map((pair) => ({ ...pair, found: true, kind: 'text' }))),
    '.env': `# settings\nzip=1\nexport city='${expected.city}'\n\nzip = 007  # note\n`,
    Consul: JSON.stringify(
      pairs.map(({ key, value }) => ({
        key,
        flags: 0,
        value: Buffer.from(value).toString('base64'),
      })),
      undefined,
      '\t',
    ),
  };
  for (const [name, text] of Object.entries(samples)) {
    it(`reads ${name} however it was saved`, async () => {
      const windows = `\ufeff${text.replaceAll('\n', '\r\n')}\r\n`;
      const utf16 = Buffer.from(windows, 'utf16le');
      for (const content of [text, text.trimEnd(), windows, utf16, gzipSync(utf16)]) {
        const { values, code, messages } = await read(
          content,
          {},
          name === '.env' ? name : 'input',
        );
        assert.deepEqual([values, code], [expected, 0], messages);
      }
    });
  }

  it('reads UTF-16 without a byte order mark only if it is named', async () => {
    for (const key of ['city', 'город']) {
      const littleEndian = Buffer.from(`${key},é\nzip,007\n`, 'utf16le');
      const files = { 'utf-16le': littleEndian, 'utf-16be': Buffer.from(littleEndian).swap16() };
      for (const [encoding, content] of Object.entries(files)) {
        const { values, code, offered } = await read(content);
        assert.deepEqual([values, code === 0], [{}, false]);
        assert.ok(offered.some((options) => options.encoding === encoding));
        assert.deepEqual((await read(content, { encoding, headerless: true })).values, {
          [key]: 'é',
          zip: '007',
        });
      }
    }
  });

  it('reads pairs with numeric keys as JSON, even without an extension', async () => {
    const { values, code, messages } = await read('[65,"a"]\n[66,"b"]\n');
    assert.deepEqual([Object.values(values), code], [['a', 'b'], 0], messages);
  });

  it('refuses a header that lacks the key column', async () => {
    for (const content of ['value,ttl\nZürich,1h\n', 'ttl,value\n1h,Zürich\n']) {
      const { values, messages } = await read(content);
      assert.deepEqual(values, {});
      assert.match(messages, /no CSV header/);
    }
  });

  it('names the line with an invalid byte in UTF-8, and stores nothing', async () => {
    const content = Buffer.from('\xef\xbb\xbfkey,value\na,1\nb,\xe9\nc,3\n', 'latin1');
    const { values, messages } = await read(content);
    assert.deepEqual(values, {});
    assert.match(messages, /line 3: it is not UTF-8/);
  });

  it('names the cause if UTF-16 is truncated', async () => {
    const content = Buffer.from('\ufeffkey,value\na,1', 'utf16le').subarray(0, -1);
    assert.match((await read(content)).messages, /invalid UTF-16LE; the file is truncated/);
  });

  it('prefers a byte order mark to --encoding', async () => {
    const options = { encoding: 'windows-1252' };
    assert.deepEqual((await read('\ufeffkey,value\na,€\n', options)).values, { a: '€' });
    const unmarked = Buffer.from('key,value\na,\x80\n', 'latin1');
    assert.deepEqual((await read(unmarked, options)).values, { a: '€' });
  });

  it('decodes the extensions of Korean and Hong Kong encodings', async () => {
    for (const [encoding, bytes, a] of [
      ['windows-949', '8c63bee7', '똠양'],
      ['big5-hkscs', '9def', '嘅'],
    ] as const) {
      const content = Buffer.concat([Buffer.from('key,value\na,'), Buffer.from(bytes, 'hex')]);
      assert.deepEqual((await read(content, { encoding })).values, { a });
    }
  });

  it('reads the output of a real etcdctl', async () => {
    const path = new URL('../../../../../test/fixtures/import/etcdctl-get.txt', import.meta.url);
    const { values } = await read(readFileSync(path), { dropUnknownExpiry: true });
    assert.deepEqual(values, {
      '/app/city': 'Zürich',
      '/app/empty': '',
      '/app/json': '{"n": 1}',
      '/app/leased': 'x',
      '/app/raw': 'hex:ff0001',
    });
    assert.match((await read(readFileSync(path))).messages, /etcd lease/);
  });

  it('keeps long numbers, special names and leading punctuation exact', async () => {
    const long = '12345678901234567890';
    const { values } = await read(`{"__proto__": {"id": ${long}, "a b": null}}`);
    assert.deepEqual(Object.entries(values), [['__proto__', `{"id":${long},"a b":null}`]]);
    assert.deepEqual((await read(`[{"key":${long},"value":${long}}]`)).values, { [long]: long });
    assert.deepEqual((await read('key, value\n/a, (b)\n_c, à')).values, { '/a': '(b)', _c: 'à' });
  });

  it('takes named columns, TTLs and other encodings', async () => {
    const content = Buffer.from('Artikel;Preis;TTL\nT\xfcr;5,10 \x80;1m\n', 'latin1');
    const { values, entries } = await read(content, {
      encoding: 'windows-1252',
      keyColumn: 'artikel',
      valueColumn: 'Preis',
    });
    assert.deepEqual([values, entries[0]?.expireTimeMs], [{ Tür: '5,10 €' }, 61_000]);
  });

  it('reads an object with a member named key as settings, indented or not', async () => {
    const settings = { name: 'shop', key: 'abc', version: '1.2' };
    for (const indent of [0, 2]) {
      const { values, code } = await read(JSON.stringify(settings, undefined, indent));
      assert.deepEqual([values, code], [settings, 0]);
    }
  });

  it('applies the TTL and preserves long numbers in a record with a kind field', async () => {
    for (const expiry of [
      '"ttl":"1m"',
      '"ttl_seconds":60',
      '"expires_at":"1970-01-01T00:01:01Z"',
    ]) {
      const record = `{"key":"a","kind":"json","value":12345678901234567890,${expiry}}`;
      const { entries, values } = await read(record, { format: 'jsonl' });
      assert.deepEqual([values, entries[0]?.expireTimeMs], [{ a: '12345678901234567890' }, 61_000]);
    }
  });

  it('keeps long numbers in an export record without their text', async () => {
    const record = (digits: string) =>
      `{"key":"a","tombstone":false,"kind":"json","value":[${digits}],"version":"0000019b00000000-a"}`;
    for (const digits of ['12345678901234567891', '0.12345678901234567891'])
      assert.deepEqual((await read(record(digits))).values, { a: `[${digits}]` });
  });

  it('refuses a record with two different expiries', async () => {
    for (const text of ['key,value,ttl,ttl\na,1,2h,1h\n', 'key,value,ttl,ttl_ms\na,1,1h,5\n']) {
      const { entries, messages } = await read(text, { dropUnknownExpiry: true });
      assert.deepEqual(entries, []);
      assert.match(messages, /line 2: .* both set an expiry/);
    }
    const { entries } = await read('key,value,ttl,ttl\na,1,,1s\n');
    assert.equal(entries[0]?.expireTimeMs, 2_000);
  });

  const invalid: readonly (readonly [string | Buffer, RegExp, name?: string])[] = [
    ['key,value\r\na,"1\r\n2"\r\n\r\nb,1,5\r\n', /line 5 has too many columns/],
    ['key|value\na|first\nsecond\n', /line 3 has too few columns/],
    ['key,value\na,1\nb,"open\nc,3\n', /line 3: a quote is not closed/],
    [Buffer.from('key,value\na,\xfc\n', 'latin1'), /line 2: it is not UTF-8/],
    [Buffer.from('key,value\na,1\nb,\xc3', 'latin1'), /line 3: it is not UTF-8/],
    ['key,value,ttl\na,1,soon\n', /line 2: its TTL is invalid/],
    ['key,ttl\na,1h\n', /starts with "key,ttl", and has no CSV header/],
    ['PK\x03\x04\x14\0', /a workbook or an archive/],
    [' key | value\n-----+------\n a   | 1\n', /line 2 has too few columns/],
    ['{"key":"a","version":"01a2831266d10000-replica0"}', /line 1 .* has no value/, 'a.jsonl'],
    ['{"key":"a","value":"1","ttl":{"hours":1}}', /its TTL is invalid/, 'a.jsonl'],
    ['{"key":"a","tombstone":false,"kind":"text","value":"1","ttl":"1h"}', /cannot have "ttl"/],
    [
      '{\n "key": "a",\n "value": 1\n}\n{\n "key": "b"\n{\n "key": "c"\n}',
      /line 9: truncated JSON/,
    ],
    ['A="1\n2"\n\nnonsense\n', /line 4 .* not NAME=value/, '.env'],
    ['PASSWORD=a#b\n', /line 1 .*quote the value/, '.env'],
    ['A="open\nB=2\n', /line 1: its quote is not closed/, '.env'],
    ['{\n"a": 1\n"b": 2}', /line 3: invalid JSON/],
    ['[{"key":"a","value":1},\n{"key":', /line 2: truncated JSON/],
    ['{"key":"a","value":"\\ud800"}', /line 1 .* unpaired surrogate/, 'a.jsonl'],
    ['{"key":"a","tombstone":true,"format":3}', /needs a newer release/],
    [
      `{"key":"a","value":${'['.repeat(1e5)}${']'.repeat(1e5)}}`,
      /line 1 .* nested deeper/,
      'a.jsonl',
    ],
    [
      `{"key":"a","value":{"b":${'['.repeat(30)}${']'.repeat(30)},"b":1}}`,
      /line 1 .* 30 levels/,
      'a.jsonl',
    ],
    [`{"key":"a","value":[${'{},'.repeat(2e6)}1]}`, /line 1 .* limit of 1048576 bytes/, 'a.jsonl'],
    [`{"key":"a","value":"${'x'.repeat(9e6)}"}`, /line 1 .* limit of 8 MiB/, 'a.jsonl'],
    [`{"a":["${'\\n'.repeat(4e6)}"]}`, /line 1 .* value exceeds the limit/],
    ['// note\n{\n"a": 1\n}', /line 1: invalid JSON/, 'a.json'],
    [gzipSync('A=1\n').subarray(0, -3), /gzip data is truncated/],
  ];
  for (const [content, message, name] of invalid) {
    it(`reports ${message.source}`, async () => {
      const { code, messages } = await read(content, {}, name);
      assert.match(messages, message);
      assert.equal(code, 4);
    });
  }
});

it('accepts an exported value whose repeated member is nested too deeply for a put', async () => {
  const text = `{"b":${'['.repeat(99)}${']'.repeat(99)},"b":1}`;
  const record = { key: 'a', token: 97, tombstone: false, kind: 'json', value: { b: 1 }, text };
  const { code } = await read(JSON.stringify({ ...record, version: '01a2831266d10000-replica0' }));
  assert.equal(code, 0);
});

describe('an export without checksums', () => {
  const version = '01a2831266d10000-replica0';
  const line = (key: string, token: number, value?: string) =>
    `${JSON.stringify({ key, token, tombstone: !value, kind: value && 'text', value, version })}\n`;

  it('keeps every value if it encodes numeric keys as bytes', async () => {
    const text =
      line('text:100', 49, 'text') +
      line('text:102', 49) +
      line('100', 100, 'number') +
      line('102', 102, 'live') +
      line('user:1', 117, 'Bob') +
      line('250', 250, 'byte');
    const { values } = await read(text, { numberPrefix: [Buffer.from('user:')] });
    assert.deepEqual(values, {
      'text:100': 'text',
      100: 'number',
      d: 'number',
      102: 'live',
      f: 'live',
      'user:49': 'Bob',
      250: 'byte',
      'hex:fa': 'byte',
    });
  });

  it('is recognized as legacy by its tokens and key order', async () => {
    const hasAlias = async (text: string) => 'a' in (await read(text)).values;
    const [number, later] = [line('97', 97, 'x'), line('200', 200, 'x')];
    assert.equal(await hasAlias(line('97', murmur3(Uint8Array.of(97)) >>> 24, 'x')), true);
    assert.equal(await hasAlias(number + later), true);
    assert.equal(await hasAlias(later + number), false);
  });

  it('needs --legacy-keys only if its keys depend on a release that it does not reveal', async () => {
    const number = line('97', 97, 'x');
    const { entries, offered } = await read(number);
    assert.deepEqual([entries, offered], [[], [{ legacyKeys: true }, { legacyKeys: false }]]);
    assert.deepEqual((await read(number, { legacyKeys: true })).values, { 97: 'x', a: 'x' });
    assert.deepEqual((await read(number, { legacyKeys: false })).values, { 97: 'x' });
    assert.deepEqual((await read(line('ab', 97, 'x'))).values, { ab: 'x' });
  });
});

describe('key conversion for the first release', () => {
  const listed = { found: true, kind: 'text', value: 'v', version: '0000019b00000000-replica0' };

  it('keeps text: in the keys of a list', async () => {
    const keys = ['text:1', 'text:hex:00', 'text:text:a'];
    const records = keys.map((key) => JSON.stringify({ key, ...listed }));
    for (const content of [records.join('\n'), `[${records.join()}]`])
      assert.deepEqual(Object.keys((await read(content)).values), keys);
  });

  it('strips text: from an export record, even without its token', async () => {
    const { values } = await read(JSON.stringify({ key: 'text:12', ...listed, tombstone: false }));
    assert.deepEqual(values, { 12: 'v' });
  });

  it('keeps text: in an edited record of a current export', async () => {
    const record = { key: 'text:1', ...listed, tombstone: false, format: 2, checksum: '0' };
    const { values } = await read(JSON.stringify(record), { asNew: true });
    assert.deepEqual(values, { 'text:1': 'v' });
  });

  it('is not suggested for a list whose values contain "token"', async () => {
    const record = { key: 'a', ...listed, kind: 'json', value: { token: 1 } };
    assert.equal((await read(JSON.stringify(record))).messages, '');
  });
});
