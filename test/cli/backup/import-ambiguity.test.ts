/** Input with two readings imports by a fixed preference, and warns if the results differ. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import type { SourceOptions } from '../../../src/cli/backup/import-source.ts';
import { readImport } from '../../support/cli/read-import.ts';
import { temporaryFolder } from '../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());

type Sample = readonly [
  name: string,
  text: string,
  values: Record<string, string>,
  messages: RegExp,
  options?: Partial<SourceOptions>,
];

const silent = /^$/;
const csv = { format: 'csv' } as const;
const consul = '[{"key":"a","value":"aGVsbG8="},{"key":"b","value":null}]';
const longKey = 'k'.repeat(30);

const samples: readonly Sample[] = [
  ['in', 'roles:ada,read|write\n', { 'roles:ada': 'read|write' }, /using ","/, csv],
  ['in', 'price:a;1,50\n', { 'price:a': '1,50' }, /using ";"/, csv],
  ['in.csv', 'Doe, Jane;42\n', { 'Doe, Jane': '42' }, /using ";"/],
  ['in', 'auth0|17,admin\n', { 'auth0|17': 'admin' }, /using ","/],
  ['in', 'cache:eviction,ttl\n', { 'cache:eviction': 'ttl' }, /may be a header/, csv],
  ['in.csv', 'key,abc\n', { key: 'abc' }, /may be a header/],
  ['in.tsv', 'key\tvalue\tnote\na\t30\t"s, not ms"\n', { a: '30' }, /^.*"note" is ignored$/],
  ['in.tsv', 'key\tvalue\r\na\t"{""max"": 5}"\r\n', { a: '{"max": 5}' }, /quotes are removed/],
  ['in', 'key\tvalue\na\t"all:\n\tmake"\n', { a: 'all:\n\tmake' }, /quotes are removed/],
  ['in', 'key\tvalue\na\t"x\ny"\nb\t5" disk\n', { a: 'x\ny', b: '5" disk' }, /quotes are removed/],
  ['in', 'key\tvalue\na\t"x"\nb\t5" disk\n', { a: '"x"', b: '5" disk' }, /quotes are kept/],
  ['in.tsv', 'a\t"x\nb\ty"\n', { a: 'x\nb\ty' }, /spans lines that look like rows/],
  ['in.tsv', 'a\tC:\\temp\\new\n', { a: 'C:\\temp\\new' }, /--format escaped/],
  ['in', 'HOSTS=a,b\n', { HOSTS: 'a,b' }, /read as env/],
  ['in', `${longKey}=1  # note\n`, { [longKey]: '1' }, /read as env/],
  ['in', `${longKey}  a.  b\n`, { [longKey]: 'a.  b' }, /key may extend/],
  ['in.env', 'A="C:\\temp"\n', { A: 'C:\\temp' }, /line 1 may have escapes/],
  ['in.env', "A='it\\'s'\nB=`a\\`b`\n", { A: "it\\'s", B: 'a\\`b' }, /line 1 may have escapes/],
  ['in.env', "A='C:\\'\nB=5'\n", { A: 'C:\\', B: "5'" }, silent],
  ['in.jsonl', '{"key":"a","value":"1","by":"ada"}\n', { a: '1' }, /one record, without "by"/],
  ['in', '{"key":"a","value":"1","ttl":false}', { a: '1' }, silent],
  ['in', '{"key":"a","ttl":"1h"}', { key: 'a', ttl: '1h' }, /record without a value/],
  ['in.json', consul, { a: 'aGVsbG8=', b: 'null' }, /base64 \(--format consul\)/],
  ['in.json', '[{"Key":"a","Session":"1"}]', { a: '' }, /will not expire/, { format: 'consul' }],
  ['in.json', consul, { a: 'hello', b: '' }, silent, { format: 'consul' }],
  ['in.json', consul, { a: 'aGVsbG8=', b: 'null' }, silent, { format: 'json' }],
  ['in', '{"Key":"a","Value":"Pz8\\/"}\n'.repeat(2), { a: 'Pz8/' }, /--format consul/],
  [
    'in',
    '[{"key":"a","value":"true"},{"key":"b","value":"1234"}]',
    { a: 'true', b: '1234' },
    silent,
  ],
  ['in.properties', 'url=http\\://db\\:80\n', { url: 'http://db:80' }, /"url" on line 1/],
  ['in.properties', 'port=8080 #default\n', { port: '8080 #default' }, /"port" on line 1/],
  ['in.properties', 'a=1\nb="Shop" #shown\n', { a: '1', b: '"Shop" #shown' }, /"b" on line 2/],
  ['in.properties', 'login=CORP\\tom\n', { login: 'CORP\tom' }, /differ from .env/],
  ['in.properties', 'login=CORP\\tom\n', { login: 'CORP\tom' }, silent, { format: 'properties' }],
  [
    'in.properties',
    '# note\r\na = Zürich\r\nb=1,2\r\nc=\r\n',
    { a: 'Zürich', b: '1,2', c: '' },
    silent,
  ],
  ['in.properties', 'user:1\tAda\n', { user: '1\tAda' }, /--format tsv/],
  [
    'in',
    '// a, b\n{"a":1,"b":2}\n',
    { '// a': ' b', '{"a":1': '"b":2}' },
    /may be JSON with a comment/,
  ],
  ['in', 'url=http\\://db\\:80\n', { url: 'http\\://db\\:80' }, /--format properties/],
  ['in', 'name=Z\\u00FCrich\n', { name: 'Zürich' }, silent, { format: 'properties' }],
  [
    'in.properties',
    '! note\r\na\\ b : 1,\\\r\n  2\r\nc=x#y\r\n',
    { 'a b': '1,2', c: 'x#y' },
    silent,
  ],
  ['in.properties', 'a=\\\\host\\share\n', { a: '\\\\host\\share' }, /read as .env/],
  ['in.properties', 'a=\\\\host\\\\share\n', { a: '\\host\\share' }, /differ from .env/],
  ['in.properties', 'user:1=Ada\n', { 'user:1': 'Ada' }, /read as .env/],
  ['in.properties', 'a="x\ny"\nb=1\n', { a: 'x\ny', b: '1' }, /read as .env/],
  ['in.properties', 'a=.\\temp\\new\n', { a: '.\\temp\\new' }, /read as .env/],
  ['in.properties', 'key,value\na,1\n', { a: '1' }, silent],
  ['in.properties', 'a: 1,2\n', { a: '1,2' }, /--format csv/],
  ['in.properties', 'a=1 \n', { a: '1' }, /read as .env/],
  ['in', '{"a":{"flags":1,"value":"aGk="}}', { a: '{"flags":1,"value":"aGk="}' }, /base64/],
  ['in.properties', 'a=1\na=2\n', { a: '2' }, /line 2 repeats a name/],
  ['in.properties', 'a=1\nMy settings\n', { a: '1', My: 'settings' }, /line 2 has no = or :/],
  ['in.properties', 'a="x"\nb=C:\\temp\n', { a: 'x', b: 'C:\\temp' }, /read as .env/],
  ['in.properties', 'a="x"\nb=1\\:2\n', { a: '"x"', b: '1:2' }, /line 1: as in Java/],
];

describe('an import with two readings', () => {
  for (const [name, text, expected, messages, options] of samples) {
    it(`reads ${name} with ${JSON.stringify(text)} as ${options?.format ?? 'detected'}`, async () => {
      const result = await readImport(join(folder.path, name), text, options);
      assert.deepEqual([result.values, result.code], [expected, 0], result.messages);
      assert.match(result.messages, messages);
    });
  }

  it('keeps the shell syntax of a properties file that is longer than the sample', async () => {
    const lines = Array.from({ length: 3_000 }, (_, index) => `${'name'.repeat(9)}${index}="v"\n`);
    const { values } = await readImport(join(folder.path, 'in.properties'), lines.join(''));
    assert.deepEqual(Object.values(values), Array(3_000).fill('v'));
  });

  it('names the comment, code fence or line end that makes JSON invalid', async () => {
    const record = '{"key":"a","value":"http://b"}';
    for (const [text, message] of [
      ['// note\n{"a":1,"b":2}\n', /line 1: .*comments are not allowed/],
      [`/* note */\n[${record}]`, /line 1: .*comments are not allowed/],
      ['{\n "a": 1, // note\n "b": 2\n}\n', /line 2: .*comments are not allowed/],
      ['{\n "a": [1 // note\n ]\n}\n', /line 2 is invalid: .*comments are not allowed/],
      [`${record} // note\n${record}\n`, /line 1 is invalid: .*comments are not allowed/],
      ['```json\n{"a":1}\n```\n', /line 1: .*Markdown code fence/],
      ['```\n[\n ["a", 1]\n]\n```\n', /line 1: .*Markdown code fence/],
      [`~~~\n${record}\n~~~\n`, /line 3 is invalid: a Markdown code fence/],
      [`${record}\r${record}\r`, /end lines with a line feed/],
      [`${record}\r`.repeat(300_000), /end lines with a line feed/],
      ['["a",1]\r["b",2]\r', /end lines with a line feed/],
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
