/** Input with one reading is imported. Input with several is refused whole, with advice that works. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import type { SourceOptions } from '../../../../src/cli/backup/import-source.ts';
import { readImport } from '../../../support/cli/read-import.ts';
import { temporaryFolder } from '../../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());

type Values = Record<string, string>;
type Options = Partial<SourceOptions>;

const longKey = 'k'.repeat(30);
const record = '{"key":"a","value":"1"}';
const etcd = (fields: string, rest = '') =>
  `{"header":{"raft_term":2},"kvs":[{"key":"YQ==","create_revision":1${fields}}]${rest}}`;
/** More rows than detection samples. */
const filler = (row: string) => `${row}\n`.repeat(70_000 / row.length);

const long = 'x'.repeat(60_000);
const consul = { key: 'a', flags: 0, value: Buffer.from(long).toString('base64') };

const unambiguous: readonly (readonly [name: string, text: string, values: Values])[] = [
  ['in', `A='${'"a",\n'.repeat(25)}#'\n`, { A: `${'"a",\n'.repeat(25)}#` }],
  ['in', 'cache:eviction,ttl\n', { 'cache:eviction': 'ttl' }],
  ['in', 'theme,dark\nsize,10\n', { theme: 'dark', size: '10' }],
  ['in', 'Settings,\nOur shop,\n# saved, by Ada\n\nkey,value\na,1\n', { a: '1' }],
  ['in', 'Settings, March 2027\nkey;value\na;1\n', { a: '1' }],
  ['in', '[{"key":"a","value":"on","flags":1}]', { a: 'on' }],
  ['in', JSON.stringify([consul], undefined, 1), { a: long }],
  ['in', 'key, value,ttl\na, 1,1h\n', { a: '1' }],
  ['in', 'a,C:\\temp\nb,\\\\host\\share\n', { a: 'C:\\temp', b: '\\\\host\\share' }],
  ['in.env', 'A=$2a$10$Xy\n', { A: '$2a$10$Xy' }],
  [
    'in',
    '{"key":"a","token":1,"tombstone":false,"kind":"json","value":{"header":{"raft_term":2}}}\n',
    { a: '{"header":{"raft_term":2}}' },
  ],
  ['in', 'key1,value1\nkey2,value2\n', { key1: 'value1', key2: 'value2' }],
  ['in', 'key,value,ttl,plan\na,1,1h,30 days\n', { a: '1' }],
  [
    'in.env',
    'A="-----BEGIN KEY-----\\nab\\n"\nB=\'C:\\new\'\n',
    { A: '-----BEGIN KEY-----\nab\n', B: 'C:\\new' },
  ],
  ['in', 'id,key,value\n1,a,2\n', { a: '2' }],
  ['in', 'key,value\na,1\nb,"id;name;value"\n', { a: '1', b: 'id;name;value' }],
  ['in', 'key,value\na,x;y\nb,x;z\n', { a: 'x;y', b: 'x;z' }],
  ['in.tsv', 'a\t1\nb\tid,name,value\nc\tx,y,z\n', { a: '1', b: 'id,name,value', c: 'x,y,z' }],
  ['in', 'key, value\na, 1\nb,2\n', { a: '1', b: '2' }],
  ['in', 'key,value,note,\na,1,\nb,2,x,\n', { a: '1', b: '2' }],
  ['in', 'key,value\na,"Dear Ann,\nThanks, Bob"\n', { a: 'Dear Ann,\nThanks, Bob' }],
  ['in', 'key,value\na,"C:\\"\nb,"\\""x\\"""\n', { a: 'C:\\', b: '\\"x\\"' }],
  ['in', 'key,value\na,{"t":"x\\"y"}\nb,5" disk\n', { a: '{"t":"x\\"y"}', b: '5" disk' }],
  ['in', 'key\tvalue\r\na\t"{""max"": 5}"\r\n', { a: '{"max": 5}' }],
  ['in.tsv', 'Doe, Jane\t42\n', { 'Doe, Jane': '42' }],
  ['in.tsv', 'key\tvalue\tnote\na\t30\t"s, not ms"\n', { a: '30' }],
  ['in', 'key\tvalue\na\t"all:\n\tmake"\n', { a: 'all:\n\tmake' }],
  ['in', 'key\tvalue\na\tC:\\Users\nb\t5" disk\n', { a: 'C:\\Users', b: '5" disk' }],
  ['in', `${longKey}=1  # note\n`, { [longKey]: '1' }],
  ['in.env', 'A=1 # note\n', { A: '1' }],
  ['in', '# note\nA="x #1" # note\nB=5$\nC=a b=c\n', { A: 'x #1', B: '5$', C: 'a b=c' }],
  ['in', '[{"key":"a","value":"1","base64":false,"meta":{"ttl":null,"by":"ada"}}]', { a: '1' }],
  ['in', 'key,type,value\na,key,value\n', { a: 'value' }],
  ['in', '[{"Key":"a","Value":"1","format":"pdf","total":3}]', { a: '1' }],
  ['in.env', "B=`a\\`b`\nC='$\x7bD}'\n", { B: 'a\\`b', C: '$\x7bD}' }],
  ['in', 'key,value\na,1\nb,sku|id|name|value\n', { a: '1', b: 'sku|id|name|value' }],
  ['in.csv', '#,key,value\n1,a,id|name|value\n2,b,S|M|L\n', { a: 'id|name|value', b: 'S|M|L' }],
  ['in', '# id,key,value\n1,a,2\n', { a: '2' }],
  ['in.env', "A='1\nReply \\'stop\\'\nto end.'\n", { A: "1\nReply \\'stop\\'\nto end." }],
  ['in.env', "A='C:\\'\nB='x'\nB=2\n", { A: 'C:\\', B: '2' }],
  ['in.env', 'A=C:\\temp\n', { A: 'C:\\temp' }],
  ['in.jsonl', '{"key":"a","value":"1","by":"ada"}\n', { a: '1' }],
  ['in', '{"key":"a","value":"1","ttl":false}', { a: '1' }],
  ['in', '{"key":"a","value":"1","ttl_seconds":12.345}', { a: '1' }],
  ['in', '{"key":"a","ttl":"1h"}', { key: 'a', ttl: '1h' }],
  ['in', '[{"key":"a","value":"aGVsbG8="}]', { a: 'aGVsbG8=' }],
  ['in', '{"a":{"flags":1,"value":"aGk="}}', { a: '{"flags":1,"value":"aGk="}' }],
  ['in', `${record}\r{"key":"b","value":"2"}\r`, { a: '1', b: '2' }],
  ['in', `${record}\r`.repeat(10_000), { a: '1' }],
  ['in', '["a",1]\r["b",2]\r', { a: '1', b: '2' }],
  ['in', '{\r "key": "a",\r "value": 1\r}\r'.repeat(2), { a: '1' }],
  ['in.properties', 'a = #fff\nb: #000\nc=#111\n', { a: '#fff', b: '#000', c: '#111' }],
  ['in.properties', 'url=http\\://db\\:80\n', { url: 'http://db:80' }],
  ['in.properties', '! note\r\na\\ b : 1,\\\r\n  2\r\nc=x#y\r\n', { 'a b': '1,2', c: 'x#y' }],
  [
    'in.properties',
    '# note\na = Z\\u00FCrich\nb: 1,2\nc=1\nc=\n',
    { a: 'Zürich', b: '1,2', c: '' },
  ],
];

const [csv, tsv, unquoted, env, json, jsonl, properties] = (
  ['csv', 'tsv', 'unquoted', 'env', 'json', 'jsonl', 'properties'] as const
).map((format) => ({ format })) as [Options, Options, Options, Options, Options, Options, Options];
const drop = { dropUnknownExpiry: true };
const headerless = { headerless: true };

/** Each file has the options that its refusal must name, and the values that they give. */
const ambiguous: readonly (readonly [string, string, ...(readonly [Options, Values])[]])[] = [
  [
    'in.csv',
    'price:a;1,50\n',
    [{ delimiter: ';' }, { 'price:a': '1,50' }],
    [{ delimiter: ',' }, { 'price:a;1': '50' }],
  ],
  [
    'in',
    'a,1\nb,id|name|value\nc,S|M|L\n',
    [{ delimiter: ',' }, { a: '1', b: 'id|name|value', c: 'S|M|L' }],
  ],
  ['in', 'b,id|name|value\nc,S|M|L\n', [{ delimiter: ',' }, { b: 'id|name|value', c: 'S|M|L' }]],
  ['in.env', "A='it\\'s'\n", [env, { A: "it\\'s" }]],
  ['in.env', "A='C:\\\\tmp'\n", [env, { A: 'C:\\\\tmp' }]],
  ['in.env', 'A=pa\\$word\n', [env, { A: 'pa\\$word' }]],
  [
    'in',
    '\na,1\nb,id|name|value\nc,S|M|L\n',
    [{ delimiter: ',' }, { a: '1', b: 'id|name|value', c: 'S|M|L' }],
  ],
  ['in', 'a|1\nb|"name|value"\nc|"x|y"\n'],
  ['in', 'a\t"5"" disk"\n', [tsv, { a: '5" disk' }], [unquoted, { a: '"5"" disk"' }]],
  ['in.csv', 'sku,cols,note\n1,id|name|value|size,x\n2,a|S|M|L,y\n'],
  ['in.csv', 'sku,cols,note\n1,id|name|value|size,x\n\n'],
  ['in.csv', 'a,"x\nname|value\ny|z",note\n'],
  ['in', "A=1\nB='x\nname,value\nk,v'\n"],
  ['in', '[{"key":"a","value":"test","flags":1}]', [json, { a: 'test' }]],
  [
    'in',
    '[\n {\n  "flags": 0,\n  "key": "{a}",\n  "value": "MQ=="\n }\n]',
    [{ format: 'consul' }, { '{a}': '1' }],
  ],
  ['in', 'A=1\nPEM="a\nb"\nCOLS=id,name,value\n'],
  ['in.tsv', '# id, key, value\nid\tkey\tvalue\n1\ta\tx,y,z\n'],
  ['in', '# Settings by section, name, value\nname,value,section\nhost,db1,db\n'],
  [
    'in.tsv',
    'key\tvalue\tnote\na\t"1\n2"\tx\nb\t27" disk\ty\n',
    [tsv, { a: '1\n2', b: '27" disk' }],
  ],
  ['in', 'key\tvalue\na\t"x"\nb\t5" disk\n', [unquoted, { a: '"x"', b: '5" disk' }]],
  ['in.tsv', '"a"\t"{\\"b\\":1}"\n"c"\t"2"\n'],
  ['in.tsv', "a\tx\\ny\nb\tit\\'s\n", [{ format: 'escaped' }, { a: 'x\ny', b: "it's" }]],
  ['in.tsv', 'a\tx\\ny\nb\t\\q\n', [unquoted, { a: 'x\\ny', b: '\\q' }]],
  ['in', 'key,value\na, 1\nb,2\n', [csv, { a: ' 1', b: '2' }]],
  ['in', 'key,value, note\na, 1,x\n', [csv, { a: ' 1' }]],
  ['in', 'key,value,ttl_seconds\na,1,\nb,1,50,\n', [csv, { a: '1', b: '1' }]],
  ['in', 'key|value|saved\na|Welcome\nback|today\n', [unquoted, { a: 'Welcome', back: 'today' }]],
  ['in', `${'a'.padEnd(26)}1\n`, [{ format: 'list' }, { a: '1' }]],
  ['in', '[{"key":"a","flags":0,"ttl_seconds":60,"value":"1234"}]', [json, { a: '1234' }]],
  ['in', '[{"key":"a","flags":0,"value":"1234","ttl_seconds":60}]', [json, { a: '1234' }]],
  ['in', etcd(',"value":"MQ==","exptime":60'), [drop, { a: '1' }]],
  ['in', JSON.stringify(consul), [{ format: 'consul' }, { a: long }]],
  ['in', JSON.stringify(consul, undefined, 1), [{ format: 'consul' }, { a: long }]],
  ['in', JSON.stringify([consul], ['flags', 'key', 'value']), [{ format: 'consul' }, { a: long }]],
  ['in', etcd(',"value":"MQ==","lease":"694d7c"'), [drop, { a: '1' }]],
  ['in', 'key,value,note\na,1,x\nkey,note,value\nb,y,2\n'],
  ['in', '[{"key":"a","flags":0,"value":"8080"}]', [json, { a: '8080' }]],
  ['in', '[{"key":"a","flags":0,"value":"db1"}]', [json, { a: 'db1' }]],
  ['in', 'key,value\na,1\n\ufeffvalue,key\n2,b\n'],
  ['in', 'a,"C:\\\\temp"\n', [csv, { a: 'C:\\\\temp' }]],
  ['in', 'a,"1\\\n2"\n', [csv, { a: '1\\\n2' }]],
  ['in', 'a,\\N\n', [csv, { a: '\\N' }]],
  ['in', 'a|1\\n2\n', [{ format: 'escaped', delimiter: '|' }, { a: '1\n2' }]],
  ['in.csv', `${filler('a,1')}b,2\0\0`, [csv, { a: '1', b: '2\0\0' }]],
  ...['$HOME/bin', '$S3_BUCKET', 'x$db_host', '$(cat token)', '$A'].map(
    (A) => ['in.env', `A=${A}\n`, [env, { A }]] as const,
  ),
  ...['{"ttlInSeconds":"120"}', '[{"a": {"expiresAt": {"$date": "2030-01-01T00:00:00Z"}}}]'].map(
    (meta) => ['in', `[{"key":"a","value":"1","meta":${meta}}]`, [drop, { a: '1' }]] as const,
  ),
  ['in', '[{"key":"a","value":"MQ==","base64":true}]'],
  ['in.env', 'export A=1 B=2\n', [env, { A: '1 B=2' }]],
  ['in.env', 'A=1; export A\n', [env, { A: '1; export A' }]],
  ['in', 'a=Order #42\n', [env, { a: 'Order' }], [properties, { a: 'Order #42' }]],
  ['in', 'a=C:\\\\tmp\n', [env, { a: 'C:\\\\tmp' }], [properties, { a: 'C:\\tmp' }]],
  ['in', 'key,value,ttl_seconds\na,1,60\nkey,value,ttl_ms\nb,2,60000\n'],
  ['in', '[{"key":"/app/foo","create_revision":1,"value":"8080"}]', [json, { '/app/foo': '8080' }]],
  ['in', 'auth0|17,admin\n', [{ delimiter: ',' }, { 'auth0|17': 'admin' }]],
  [
    'in',
    'value,comment\n1,a\n',
    [{ keyColumn: 'comment', valueColumn: 'value' }, { a: '1' }],
    [headerless, { value: 'comment', 1: 'a' }],
  ],
  ['in', 'Artikel;Preis\nTee;3\n', [{ keyColumn: 'Artikel', valueColumn: 'Preis' }, { Tee: '3' }]],
  [
    'in',
    'sku,price\na,1\nb,2\n',
    [
      { keyColumn: 'sku', valueColumn: 'price' },
      { a: '1', b: '2' },
    ],
  ],
  [
    'in',
    'Saved on,2027-01-04\nValue,Name\nEUR,currency\n',
    [{ keyColumn: 'Name', valueColumn: 'Value' }, { currency: 'EUR' }],
    [headerless, { 'Saved on': '2027-01-04', Value: 'Name', EUR: 'currency' }],
  ],
  [
    'in',
    'host,db1\nport,5432\n\nkey,value\n',
    [headerless, { host: 'db1', port: '5432', key: 'value' }],
  ],
  ['in', 'host,db1\n,\nkey,value\n', [headerless, { host: 'db1', key: 'value' }]],
  ['in', 'password,\nkey,value\n', [headerless, { password: '', key: 'value' }]],
  ['in', 'key,value1\na,1\n', [headerless, { key: 'value1', a: '1' }]],
  ['in', 'Key:,Value:\na,1\n', [headerless, { 'Key:': 'Value:', a: '1' }]],
  ['in', 'Product code,Price ($)\na,1\n', [headerless, { 'Product code': 'Price ($)', a: '1' }]],
  ['in', 'sku,description\na,b\n', [headerless, { sku: 'description', a: 'b' }]],
  ['in', 'key,value,ttl_seconds,expires_at\na,1,60,2030-01-01\n', [drop, { a: '1' }]],
  ['in.env', 'A="C:\\new\\reports"\n', [env, { A: 'C:\new\reports' }]],
  [
    'in',
    `{"key":"a","value":{"tombstone":true,"kind":1}}\n${filler(record)}{"key":"b","value":2,"lifetime":5}\n`,
    [drop, { a: '1', b: '2' }],
  ],
  ['in', 'id,name,value\n1,a,2\n', [{ keyColumn: 'name' }, { a: '2' }]],
  ['in', 'Prices 2027,\n,\na,1\n', [headerless, { 'Prices 2027': '', a: '1' }]],
  ['in', '# name, size\na,1\n', [csv, { '# name': ' size', a: '1' }]],
  ['in', 'key,value\na,1\nb ,2\n', [csv, { a: '1', 'b ': '2' }]],
  ['in', 'a, 1\nb, 2\n', [csv, { a: ' 1', b: ' 2' }]],
  ['in', 'key,value\na,{\\"b\\":1}\n', [unquoted, { a: '{\\"b\\":1}' }]],
  ['in', 'key,value\na,"say \\"hi\\" now"\n', [unquoted, { a: '"say \\"hi\\" now"' }]],
  ['in', 'key,value\na,"say "hi" now"\n', [unquoted, { a: '"say "hi" now"' }]],
  ['in', 'a,"x\nb,y"\n', [csv, { a: 'x\nb,y' }], [unquoted, { a: '"x', b: 'y"' }]],
  ['in.csv', 'key,value\na,1\nb,x\0\n', [csv, { a: '1', b: 'x\0' }]],
  ['in.tsv', 'a\t"x"\n', [tsv, { a: 'x' }], [unquoted, { a: '"x"' }]],
  ['in', 'key\tvalue\na\t"x\ny"\nb\t5" disk\n', [tsv, { a: 'x\ny', b: '5" disk' }]],
  ['in.tsv', 'a\tx\\ty\n', [{ format: 'escaped' }, { a: 'x\ty' }], [unquoted, { a: 'x\\ty' }]],
  ['in', 'a=b;1\n"""c";""""\n', [csv, { 'a=b': '1', '"c': '"' }]],
  ['in', '#""|"\n'],
  ['in', 'HOSTS=a,b\n', [env, { HOSTS: 'a,b' }], [csv, { 'HOSTS=a': 'b' }]],
  ['in', `${longKey}  a. b\n`, [{ format: 'list' }, { [longKey]: 'a. b' }]],
  ['in', `${'k'.padEnd(26)}a.  b\n`, [{ format: 'list' }, { k: 'a.  b' }]],
  ['in.env', 'A=1\nB="C:\\temp"\n', [env, { A: '1', B: 'C:\\temp' }]],
  ['in.env', 'A=1\nB=$\x7bA}/x\n', [env, { A: '1', B: '$\x7bA}/x' }]],
  ['in.env', "A='C:\\'\nB=5'\n", [env, { A: "C:\\'\nB=5" }]],
  ['in', 'a=b\\:1\n', [env, { a: 'b\\:1' }], [properties, { a: 'b:1' }]],
  ['in.properties', 'a="x"\n', [env, { a: 'x' }], [properties, { a: '"x"' }]],
  ['in.properties', 'a=1 #default\n', [env, { a: '1' }], [properties, { a: '1 #default' }]],
  ['in.properties', 'a= # set me\n', [env, { a: '' }], [properties, { a: '# set me' }]],
  ['in.properties', 'a= #unset\n', [properties, { a: '#unset' }]],
  ['in.properties', 'a = # set me\n', [properties, { a: '# set me' }]],
  ['in.properties', 'a=YQ== #b\n', [env, { a: 'YQ==' }], [properties, { a: 'YQ== #b' }]],
  ['in.properties', 'a=db: #b\n', [env, { a: 'db:' }], [properties, { a: 'db: #b' }]],
  ['in.properties', 'user:1=Ada\n', [env, { 'user:1': 'Ada' }], [properties, { user: '1=Ada' }]],
  ['in.properties', 'a=.\\temp\n', [env, { a: '.\\temp' }]],
  ['in.properties', 'key,value\na,1\n', [csv, { a: '1' }]],
  ['in.properties', 'a=1\nMy settings\n', [properties, { a: '1', My: 'settings' }]],
  [
    'in',
    '{"key":"a","value":"1","by":"ada"}',
    [jsonl, { a: '1' }],
    [json, { key: 'a', value: '1', by: 'ada' }],
  ],
  [
    'in.jsonl',
    '{"Key":"a","Flags":0,"Value":"Pz8\\/"}\n',
    [{ format: 'consul' }, { a: '???' }],
    [jsonl, { a: 'Pz8/' }],
  ],
  ['in', '[{"Key":"a","Flags":0,"Value":"MQ==","Session":"1"}]', [drop, { a: '1' }]],
  ['in', etcd(',"value":"MQ==","lease":7'), [drop, { a: '1' }]],
  ['in', etcd(''), [{ allowIncomplete: true }, { a: '' }]],
  ['in', etcd(',"value":"MQ=="', ',"more":true'), [{ allowIncomplete: true }, { a: '1' }]],
  [
    'in',
    '{"a":1,"b":{"type":"string","value":"v","ttl":60}}',
    [
      { ...json, ...drop },
      { a: '1', b: '{"type":"string","value":"v","ttl":60}' },
    ],
  ],
  ['in', `key;value;ttl_seconds\n${filler('a;1;')}b;2;86.400\n`, [drop, { a: '1', b: '2' }]],
  ['in', `${filler(record)}{"key":"b","value":2,"lifetime":5}\n`, [drop, { a: '1', b: '2' }]],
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
        for (const option of Object.keys(options)) {
          const flag = `--${option.replace(/[A-Z]/g, '-$&').toLowerCase()}`;
          assert.ok(refused.messages.includes(flag), refused.messages);
        }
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

  it('rejects a row of a list whose long key may end at either of two gaps', async () => {
    const { entries, code, messages } = await read('in', `${longKey}  a.  b\n`, { format: 'list' });
    assert.deepEqual([entries.length, code], [0, 4]);
    assert.match(messages, /may include two spaces \(use list -o json\)/);
  });

  it('rejects a repeated header and the rule of a table', async () => {
    for (const text of ['key,value\na,1\nKey,Value\n', 'key|value\n---|---\na|1\n']) {
      const { values, code } = await read('in', text);
      assert.deepEqual([values, code], [{ a: '1' }, 4], text);
    }
  });

  it('says which lines it skips, and that a file has no header', async () => {
    assert.equal(
      (await read('in', 'sep=,\nSettings\n\nkey,value\na,1\n')).messages,
      'quorate: the title "Settings" is not imported',
    );
    assert.equal(
      (await read('in', 'a,1\n')).messages,
      'quorate: no header: the first row is imported as a key and a value',
    );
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

  it('names the comment or code fence that makes a file invalid', async () => {
    const record = '{"key":"a","value":"http://b"}';
    for (const [text, message] of [
      ['// note\n{"a":1,"b":2}\n', /line 1: .*comments are not allowed/],
      [`/* note */\n[${record}]`, /line 1: .*comments are not allowed/],
      ['{\n "a": 1, // note\n "b": 2\n}\n', /line 2: .*comments are not allowed/],
      ['{\n "a": [1 // note\n ]\n}\n', /line 2 is invalid: .*comments are not allowed/],
      [`${record} // note\n${record}\n`, /line 1 is invalid: .*comments are not allowed/],
      ['```json\n{"a":1}\n```\n', /line 1: .*Markdown code fence/],
      ['```\n[\n ["a", 1]\n]\n```\n', /line 1: .*Markdown code fence/],
      [`~~~\n${record}\n~~~\n`, /line 1: a Markdown code fence/],
      ['```csv\nkey,value\na,1\n```\n', /line 1: a Markdown code fence/],
      ['Data:\n```\nkey,value\na,1\n```\n', /line 5 is invalid: a Markdown code fence/],
      ['// a, b\n{"a":1,"b":2}\n', /line 1: .*comments are not allowed/],
      [`${record}\n${record.slice(0, -2)}\n`, /line 2 is invalid: it is not a JSON object/],
    ] as const) {
      const { code, messages } = await readImport(join(folder.path, 'in'), text);
      assert.match(messages, message, text.slice(0, 80));
      assert.equal(code, 4);
    }
  });

  it('names the line of a properties file that it cannot read', async () => {
    for (const [text, message] of [
      ['# \xfc\na=\xfc\n', /line 2: it is not UTF-8/],
      ['a: \\\\user\nb=\\user\n', /line 2: \\u needs four hex digits/],
      ['a=1\\\n  #\xfc\n', /line 2: it is not UTF-8/],
      ['a=1\\\n  #\\u12\n', /line 2: \\u needs four hex digits/],
      ['a=1\n=2\n', /line 2 .* no key/],
    ] as const) {
      const path = join(folder.path, 'in.properties');
      const { code, messages } = await readImport(path, Buffer.from(text, 'latin1'));
      assert.match(messages, message);
      assert.equal(code, 4);
    }
  });
});
