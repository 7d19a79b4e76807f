/** Input with one reading is imported. Input with several is refused whole, with a command for each. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { ImportReport } from '../../../../src/cli/backup/import-report.ts';
import { ImportSource, type SourceOptions } from '../../../../src/cli/backup/import-source.ts';
import { readImport } from '../../../support/cli/read-import.ts';
import { temporaryFolder } from '../../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());

type Values = Record<string, string>;
type Options = Partial<SourceOptions>;

const record = '{"key":"a","value":"1"}';
const etcd = (fields: string, rest = '') =>
  `{"header":{"cluster_id":1,"raft_term":2},"kvs":[{"key":"YQ==","create_revision":1${fields}}]${rest}}`;
/** More than the start of a file, in which a signature or header is sought. */
const filler = (row: string) => `${row}\n`.repeat(70_000 / row.length);

const long = 'x'.repeat(60_000);
const consul = { key: 'a', flags: 0, value: Buffer.from(long).toString('base64') };

const unambiguous: readonly (readonly [name: string, text: string, values: Values])[] = [
  ['in', 'Settings,\nOur shop,\n# saved, by Ada\n\nkey,value\na,1\n', { a: '1' }],
  ['in', 'Settings, March 2027\nkey;value\na;1\n', { a: '1' }],
  ['in', 'key, value,ttl\na, 1,1h\n', { a: '1' }],
  ['in', 'key,value,ttl,plan\na,1,1h,30 days\n', { a: '1' }],
  ['in', '[2027-01-09] settings\nkey,value\na,1\n', { a: '1' }],
  ['in', 'id,key,value\n1,a,2\n', { a: '2' }],
  ['in', 'key,value\na,1\nb,"id;name;value"\n', { a: '1', b: 'id;name;value' }],
  ['in', 'key,value\na, 1\nb,2,\n', { a: ' 1', b: '2' }],
  ['in', 'key,value,note,\na,1,\nb,2,x,\n', { a: '1', b: '2' }],
  ['in', 'key,type,value\na,key,value\n', { a: 'value' }],
  ['in', 'key\tvalue\na\tC:\\Users\nb\t5" disk\n', { a: 'C:\\Users', b: '5" disk' }],
  ['in.csv', 'key,value\na,"Dear Ann,\nThanks, Bob"\n', { a: 'Dear Ann,\nThanks, Bob' }],
  ['in.csv', 'key,value\na,"C:\\"\nb,"\\""x\\"""\n', { a: 'C:\\', b: '\\"x\\"' }],
  ['in.csv', 'key,value\r\na,\\\\nas\\backup\r\nb,\\N\r\n', { a: '\\\\nas\\backup', b: '\\N' }],
  ['in.csv', 'key,value\na,"{""dir"":""C:\\\\logs""}"\n', { a: '{"dir":"C:\\\\logs"}' }],
  ['in.csv', 'key,value\na,\ufffd\n', { a: '\ufffd' }],
  ['in.csv', '#,key,value\n1,a,id|name|value\n2,b,S|M|L\n', { a: 'id|name|value', b: 'S|M|L' }],
  ['in.tsv', 'key,value\na,1\n', { a: '1' }],
  ['in.csv', '# id,key,value\n1,a,2\n', { a: '2' }],
  [
    'in.csv',
    '{"key":"a","token":1,"tombstone":false,"kind":"json","value":{"header":{"raft_term":2}}}\n',
    { a: '{"header":{"raft_term":2}}' },
  ],
  ['in.json', etcd(',"value":"MQ=="'), { a: '1' }],
  ['in.json', JSON.stringify([consul], undefined, '\t'), { a: long }],
  ['in.json', `${record}\n{"key":"b","value":"2"}\n`, { a: '1', b: '2' }],
  ['in.json', '{"a":{"value":10,"timeout":5}}', { a: '{"value":10,"timeout":5}' }],
  ['in.json', '{"key":"a","token":"b"}', { key: 'a', token: 'b' }],
  ['in.jsonl', '{"key":"a","value":"1","by":"ada","ttl":false}\n', { a: '1' }],
  ['in.jsonl', '{"key":"a","value":"1","ttl_seconds":12.345}', { a: '1' }],
  ['in', '["key","value"]\n["a",1]\n', { key: 'value', a: '1' }],
  ['in', '[{"key":"a","value":"on","flags":1}]', { a: 'on' }],
  ['in', '[{"key":"a","value":"1","base64":false,"meta":{"ttl":null,"by":"ada"}}]', { a: '1' }],
  ['in', '[{"Key":"a","Value":"1","format":"pdf","total":3}]', { a: '1' }],
  ['in', '[{"key":"a","value":"aGVsbG8="}]', { a: 'aGVsbG8=' }],
  ['in', '{"a":{"flags":1,"value":"aGk="}}', { a: '{"flags":1,"value":"aGk="}' }],
  ['.env.local', 'A=$2a$10$Xy # note\nB="x\\ny"\n', { A: '$2a$10$Xy', B: 'x\ny' }],
  ['in.env', '# note\nA="x #1" # note\nB=5$\nC=a b=c\n', { A: 'x #1', B: '5$', C: 'a b=c' }],
  ['in.env', "B=`a\\`b`\nC='$\x7bD}'\n", { B: 'a\\`b', C: '$\x7bD}' }],
  [
    'in.env',
    "A='C:\\'\nB='x'\nB=2\nC='C:\\new'\nD=C:\\temp\n",
    { A: 'C:\\', B: '2', C: 'C:\\new', D: 'C:\\temp' },
  ],
  ['in.properties', 'a = #fff\nb: #000\nc="x" #1\n', { a: '#fff', b: '#000', c: '"x" #1' }],
  ['in.properties', 'url=http\\://$\x7bhost}\\:80\\n\n', { url: 'http://$\x7bhost}:80\n' }],
  ['in.properties', '! note\r\na\\ b : 1,\\\r\n  2\r\nc=x#y\r\n', { 'a b': '1,2', c: 'x#y' }],
  [
    'in.properties',
    '# note\na = Z\\u00FCrich\nb: 1,2\nc=1\nc=\n',
    { a: 'Zürich', b: '1,2', c: '' },
  ],
];

const [csv, tsv, unquoted, escaped, env, python, json, jsonl, properties] = (
  [
    'csv',
    'tsv',
    'unquoted',
    'escaped',
    'env',
    'python-dotenv',
    'json',
    'jsonl',
    'properties',
  ] as const
).map((format) => ({ format })) as [
  Options,
  Options,
  Options,
  Options,
  Options,
  Options,
  Options,
  Options,
  Options,
];
const drop = { dropUnknownExpiry: true };
const headerless = { headerless: true };
const columns = (keyColumn: string, valueColumn: string) => ({ keyColumn, valueColumn });

/** Each file has the options that its refusal must offer, and the values that they give. */
const ambiguous: readonly (readonly [string, string, ...(readonly [Options, Values])[]])[] = [
  [
    'in.csv',
    'slug,url\na,b\n',
    [columns('slug', 'url'), { a: 'b' }],
    [headerless, { slug: 'url', a: 'b' }],
  ],
  [
    'in.csv',
    'email,role\nada@example.com,admin\n',
    [columns('email', 'role'), { 'ada@example.com': 'admin' }],
  ],
  ['in.csv', 'Tarifs\nclé;valeur\na;1\n', [columns('clé', 'valeur'), { a: '1' }]],
  [
    'in.csv',
    'price:a;1,50\n',
    [{ ...headerless, delimiter: ';' }, { 'price:a': '1,50' }],
    [{ ...headerless, delimiter: ',' }, { 'price:a;1': '50' }],
  ],
  ['in', 'a="|"\n', [{ ...headerless, ...unquoted, delimiter: '|' }, { 'a="': '"' }]],
  ['in', '"Smith; John",42\n', [headerless, { 'Smith; John': '42' }]],
  ['in', 'a,"x|y"\n', [{ ...headerless, delimiter: ',' }, { a: 'x|y' }]],
  [
    'in',
    'a,1\nb,id|name|value\nc,S|M|L\n',
    [headerless, { a: '1', b: 'id|name|value', c: 'S|M|L' }],
  ],
  [
    'in',
    'Saved on,2027-01-04\nValue,Name\nEUR,currency\n',
    [columns('Name', 'Value'), { currency: 'EUR' }],
    [headerless, { 'Saved on': '2027-01-04', Value: 'Name', EUR: 'currency' }],
  ],
  [
    'in',
    'host,db1\nport,5432\n\nkey,value\n',
    [headerless, { host: 'db1', port: '5432', key: 'value' }],
  ],
  [
    'in',
    'id,name,value\n1,a,2\n',
    [columns('id', 'value'), { 1: '2' }],
    [columns('name', 'value'), { a: '2' }],
  ],
  ['in', 'key,value,value\na,1,2\n'],
  ['in.csv', 'sku,cols,note\n1,id|name|value|size,x\n2,a|S|M|L,y\n'],
  ['in.csv', 'a,"x\nname|value\ny|z",note\n'],
  ['in', 'key,value,note\na,1,x\nkey,note,value\nb,y,2\n'],
  ['in', 'key,value\na,1\n\ufeffvalue,key\n2,b\n'],
  ['in', 'key,value\n---,-----\na,1\n', [csv, { '---': '-----', a: '1' }]],
  ['in', 'key,value\na,1\nb ,2\n', [csv, { a: '1', 'b ': '2' }]],
  ['in', 'key,value,ttl_seconds\na,1,\nb,1,50,\n', [csv, { a: '1', b: '1' }]],
  [
    'in',
    'key|value|saved\na|Welcome\nback|today\n',
    [{ format: 'csv' }, { a: 'Welcome', back: 'today' }],
  ],
  ['in', 'key\tvalue\n a\t1\n', [{ format: 'escaped' }, { ' a': '1' }]],
  ['in', 'key,value\na,{\\"b\\":1}\n', [unquoted, { a: '{\\"b\\":1}' }]],
  ['in', 'key,value\na,"say \\"hi\\" now"\n', [unquoted, { a: '"say \\"hi\\" now"' }]],
  ['in', 'key,value\na,5" disk\n', [unquoted, { a: '5" disk' }]],
  [
    'in.tsv',
    'key\tvalue\na\t"a""b"\n',
    [tsv, { a: 'a"b' }],
    [{ ...unquoted, delimiter: '\t' }, { a: '"a""b"' }],
  ],
  [
    'in.tsv',
    'key\tvalue\na\tx\\ty\n',
    [escaped, { a: 'x\ty' }],
    [{ ...unquoted, delimiter: '\t' }, { a: 'x\\ty' }],
  ],
  ['in.tsv', '"key"\t"value"\na\t1\n', [tsv, { a: '1' }]],
  ['in.tsv', `key\tvalue\n${filler('a\t1')}b\t"x\nc\ty"\n`, [tsv, { a: '1', b: 'x\nc\ty' }]],
  [
    'in.tsv',
    "a\tx\\ny\nb\tit\\'s\n",
    [
      { ...headerless, ...escaped },
      { a: 'x\ny', b: "it's" },
    ],
  ],
  ['in', 'key|value\na\\\\|1\\n2\\|3\n', [escaped, { 'a\\': '1\n2|3' }]],
  ['in', 'cn=ada,{"a":1,"b":2}\n'],
  ['in.yaml', 'hosts: a,b\nports: 1,2\n'],
  ['in', `${'a'.padEnd(26)}1\n`],
  ['in', 'a=b\\:1\n', [env, { a: 'b\\:1' }], [properties, { a: 'b:1' }]],
  ['in', "A=1\nB='x\nname,value\nk,v'\n", [env, { A: '1', B: 'x\nname,value\nk,v' }]],
  ['in.env', "A='Ada\\'s'\n", [env, { A: "Ada\\'s" }], [python, { A: "Ada's" }]],
  ['in.env', "A='1\nReply \\'stop\\'\nto end.'\n", [python, { A: "1\nReply 'stop'\nto end." }]],
  ['in.env', "A='C:\\\\'\nB='#fff'\n", [python, { A: 'C:\\', B: '#fff' }]],
  [
    'in.env',
    'A="say \\"hi\\"\\t"\n',
    [env, { A: 'say \\"hi\\"\\t' }],
    [python, { A: 'say "hi"\t' }],
  ],
  ['in.env', 'A="C:\\new\\reports"\n', [env, { A: 'C:\new\reports' }]],
  ...['$HOME/bin', '$\x7bB}', 'x$db_host', '$(cat token)', 'pa\\$word'].map(
    (A) => ['in.env', `A=${A}\n`, [env, { A }]] as const,
  ),
  ['in.json', record, [jsonl, { a: '1' }], [json, { key: 'a', value: '1' }]],
  ['in.jsonl', `[${record}]`, [json, { a: '1' }]],
  ['in', '[{"key":"a","flags":"0","value":"MQ=="}]', [{ format: 'consul' }, { a: '1' }]],
  ['in.json', '["a",1]', [jsonl, { a: '1' }]],
  ['in.json', '{\n "format": 2,\n "total": {"records": 0, "checksum": "0"}\n}'],
  ['in.json', '{\n "key": "a",\n "found": false\n}'],
  [
    'in.json',
    `${JSON.stringify({ key: 'b', value: long + long })}\n${record}`,
    [jsonl, { a: '1', b: long + long }],
  ],
  ['in', '[{"key":"a","flags":0,"value":"8080"}]', [json, { a: '8080' }]],
  ['in', JSON.stringify([consul]), [{ format: 'consul' }, { a: long }]],
  [
    'in.jsonl',
    '{"Key":"a","Flags":0,"Value":"Pz8\\/"}\n',
    [{ format: 'consul' }, { a: '???' }],
    [jsonl, { a: 'Pz8/' }],
  ],
  [
    'in',
    '[{"key":"YQ==","create_revision":1,"value":"MQ=="}]',
    [{ format: 'etcd' }, { a: '1' }],
    [json, { 'YQ==': 'MQ==' }],
  ],
  ['in', etcd(',"value":"MQ=="').replace('{', '{\n'), [{ format: 'etcd' }, { a: '1' }]],
  [
    'in',
    etcd(',"value":"MQ=="').replace(/"cluster_id.*?\}/, '}'),
    [{ format: 'etcd' }, { a: '1' }],
  ],
  ['in', etcd(''), [{ allowIncomplete: true }, { a: '' }]],
  ['in', etcd(',"value":"MQ=="', ',"more":true'), [{ allowIncomplete: true }, { a: '1' }]],
  ['in', '[{"key":"a","value":"MQ==","base64":true}]'],
  ['in', etcd(',"value":"MQ==","lease":7'), [drop, { a: '1' }]],
  ['in', etcd(',"value":"MQ==","exptime":60'), [drop, { a: '1' }]],
  ['in', JSON.stringify([{ ...consul, session: '1' }], undefined, '\t'), [drop, { a: long }]],
  ...['{"ttlInSeconds":"120"}', '[{"a": {"expiresAt": {"$date": "2030-01-01T00:00:00Z"}}}]'].map(
    (meta) => ['in', `[{"key":"a","value":"1","meta":${meta}}]`, [drop, { a: '1' }]] as const,
  ),
  [
    'in',
    '{"a":1,"b":{"type":"string","value":"v","ttl":60}}',
    [
      { ...json, ...drop },
      { a: '1', b: '{"type":"string","value":"v","ttl":60}' },
    ],
  ],
  ['in', 'key,value,duration\na,1,30s\n', [drop, { a: '1' }]],
  ['in', 'key,value,ttl_seconds,expires_at\na,1,60,2030-01-01\n', [drop, { a: '1' }]],
  ['in', `key;value;ttl_seconds\n${filler('a;1;')}b;2;86.400\n`, [drop, { a: '1', b: '2' }]],
  [
    'in',
    `{"key":"a","value":{"tombstone":true,"kind":1}}\n${filler(record)}{"key":"b","value":2,"lifetime":5}\n`,
    [drop, { a: '1', b: '2' }],
  ],
];

const read = (name: string, text: string, options?: Options) =>
  readImport(join(folder.path, name), text, options);
const title = (name: string, text: string) => `${name} with ${JSON.stringify(text.slice(0, 60))}`;

describe('an import', () => {
  for (const [name, text, expected] of unambiguous) {
    it(`reads ${title(name, text)}`, async () => {
      const { values, code, messages } = await read(name, text);
      assert.deepEqual([values, code], [expected, 0], messages);
      assert.doesNotMatch(messages, /warning/);
    });
  }

  for (const [name, text, ...readings] of ambiguous) {
    it(`reads ${title(name, text)} only as advised`, async () => {
      const refused = await read(name, text);
      assert.deepEqual([refused.entries.length, refused.code], [0, 4], refused.messages);
      for (const [options, expected] of readings) {
        const isOffered = refused.offered.some((each) => isDeepStrictEqual(each, options));
        assert.ok(isOffered, refused.messages);
        const { values, code, messages } = await read(name, text, options);
        assert.deepEqual([values, code], [expected, 0], messages);
        assert.doesNotMatch(messages, /warning/);
      }
    });
  }

  it('skips at most one record-like title above named columns', async () => {
    const options = { keyColumn: 'name', valueColumn: 'value' };
    const { entries, code, messages } = await read('in', 'a,1\nb,2\nname,value\nc,3\n', options);
    assert.deepEqual([entries.length, code], [0, 4]);
    assert.match(messages, /remove the rows above the header/);
  });

  it('names the titles that it skips', async () => {
    assert.equal(
      (await read('in', 'sep=,\nSettings\n\nkey,value\na,1\n')).messages,
      'quorate: the title "Settings" is not imported',
    );
  });

  it('repeats no secret of the first row', async () => {
    const secret = 'aB3dE6gH9jK2mN5pQ8sT1vW4';
    const { messages, offered } = await read('in.csv', `api,${secret}\n`);
    assert.deepEqual([messages.includes(secret), offered], [false, [headerless]]);
  });

  it('takes a bare number for a time, except in a field that is named like an ID', async () => {
    const options = { nowMs: Date.UTC(2027, 0) };
    const text = 'key,value,phone,tweetid\na,1,2025550123,1896091200000000000\n';
    assert.deepEqual((await read('in', text, options)).values, { a: '1' });
    for (const name of ['purge_at', 'exp_ts', 'not_after', 'valid'])
      assert.equal((await read('in', text.replace('phone', name), options)).code, 4, name);
    assert.equal((await read('in', text.replace('2025550123', '12/31/27'), options)).code, 4);
  });

  it('does not take a time of creation from a slightly fast clock for an expiry', async () => {
    const options = { nowMs: Date.UTC(2027, 0) };
    const text = 'key,value,saved\na,1,2027-01-01T00:00:30Z\n';
    assert.deepEqual((await read('in', text, options)).values, { a: '1' });
    assert.equal((await read('in', text.replace('00:00:30', '00:02:00'), options)).code, 4);
  });

  it('applies a known expiry when it drops an unknown one', async () => {
    const text = 'key,value,TTL (s),note\na,1,60,x\nb,2,-1,\n';
    const { entries, messages } = await read('in', text, drop);
    assert.deepEqual(
      entries.map(({ expireTimeMs }) => expireTimeMs),
      [61_000, undefined],
    );
    assert.equal(messages, 'quorate: the field "note" is not imported');
  });

  it('applies the expiry under a quoted and padded header', async () => {
    const { entries } = await read('in', '"key", "value", "ttl_seconds"\n"a", "1", 60\n');
    assert.equal(entries[0]?.expireTimeMs, 61_000);
  });

  it('does not take the value column for an expiry', async () => {
    const { entries } = await read('in', 'key,expires\na,1h\n', { valueColumn: 'expires' });
    assert.deepEqual(
      entries.map(({ expireTimeMs }) => expireTimeMs),
      [undefined],
    );
  });

  it('refuses the rest of a broken value as a record, even if the format is named', async () => {
    for (const [name, text, options] of [
      ['in', 'key|value|note\na|first\nsecond|n\n', { format: 'unquoted', delimiter: '|' }],
      ['in', 'key\tvalue\tnote\na\tfirst\\\nsecond\tn\n', { format: 'escaped' }],
      ['in.env', 'ok=1\ndeclare -x pem="-----BEGIN\nAbCd=\n-----END"\n', {}],
      ['in.env', 'ok=1\ndeclare -x a="1" pem="-----BEGIN\nAbCd=\n-----END"\n', {}],
      ['in.env', 'ok=1\ndeclare -x pem="a\\"b\nAbCd=\n-----END"\n', {}],
      ['in.env', 'ok=1\npem:  "-----BEGIN\nAbCd=\n-----END"\n', {}],
      ['in.env', 'ok=1\npem="-----BEGIN\nAbCd=\n-----END\n', {}],
      ['in', 'ok=1\npem="-----BEGIN\nAbCd=\n-----END\n', { format: 'env' }],
    ] as const) {
      const { values, code, offered } = await read(name, text, options);
      assert.deepEqual([values, code, offered], [{}, 4, []], text);
    }
  });

  it('skips a line of .env that is no assignment, if its quotes are closed', async () => {
    const { values, code } = await read('in.env', `declare -x KEY="YWJj==" dir='C:\\'\nok=1\n`);
    assert.deepEqual([values, code], [{ ok: '1' }, 4]);
  });

  it('keeps the carriage returns that MySQL does not escape', async () => {
    const text = 'key\tvalue\tnote\na\tone\r\\ntwo\tn\n';
    assert.deepEqual((await read('in', text, { format: 'escaped' })).values, { a: 'one\r\ntwo' });
  });

  it('offers to decode a single record of Consul or etcd', async () => {
    for (const text of [
      '{"key":"a","flags":0,"value":"MQ=="}',
      '{"key":"YQ==","create_revision":2,"value":"MQ=="}',
    ]) {
      const { offered } = await read('in.json', text);
      assert.deepEqual((await read('in.json', text, offered[0])).values, { a: '1' }, text);
    }
  });

  it('refuses to overwrite with a versioned record before it yields an earlier one', async () => {
    const versioned = {
      key: 'b',
      tombstone: false,
      kind: 'text',
      value: '2',
      version: '01a2c93488ff0000-a',
    };
    const path = join(folder.path, 'mixed.jsonl');
    writeFileSync(path, `${filler(record)}${JSON.stringify(versioned)}\n`);
    const source = new ImportSource(
      path,
      { nowMs: 1, overwrite: true },
      new ImportReport(() => {}),
    );
    await assert.rejects(
      source.items()[Symbol.asyncIterator]().next(),
      /--overwrite needs --as-new/,
    );
  });

  it('names the comment or code fence that makes a file invalid', async () => {
    const record = '{"key":"a","value":"http://b"}';
    for (const [text, message, extension = 'json'] of [
      ['// note\n{"a":1,"b":2}\n', /line 1: .*comments are not allowed/],
      [`/* note */\n[${record}]`, /line 1: .*comments are not allowed/],
      ['{\n "a": 1, // note\n "b": 2\n}\n', /line 2: .*comments are not allowed/],
      ['{\n "a": [1 // note\n ]\n}\n', /line 2 is invalid: .*comments are not allowed/],
      [`${record} // note\n${record}\n`, /line 1 is invalid: .*comments are not allowed/, 'jsonl'],
      ['```json\n{"a":1}\n```\n', /line 1: .*Markdown code fence/],
      ['```\n[\n ["a", 1]\n]\n```\n', /line 1: .*Markdown code fence/],
      [`~~~\n${record}\n~~~\n`, /line 1: .*Markdown code fence/],
      ['// a, b\n{"a":1,"b":2}\n', /line 1: .*comments are not allowed/],
      [
        `${record}\n${record.slice(0, -2)}\n`,
        /line 2 is invalid: it is not a JSON object/,
        'jsonl',
      ],
    ] as const) {
      const { code, messages } = await read(`in.${extension}`, text);
      assert.match(messages, message, text.slice(0, 80));
      assert.equal(code, 4);
    }
  });

  it('names the line of a properties file that it cannot read', async () => {
    for (const [text, message] of [
      ['# \xfc\na=\xfc\n', /line 2: it is not UTF-8/],
      ['a: \\\\user\nb=\\user\n', /line 2: \\u needs four hex digits/],
      ['a=1\\\n  #\xfc\n', /line 1: it is not UTF-8/],
      ['a=1\\\n  #\\u12\n', /line 1: \\u needs four hex digits/],
      ['a=1\n=2\n', /line 2 .* no key/],
    ] as const) {
      const path = join(folder.path, 'in.properties');
      const { code, messages } = await readImport(path, Buffer.from(text, 'latin1'));
      assert.match(messages, message);
      assert.equal(code, 4);
    }
  });
});
