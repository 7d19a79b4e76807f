/** Inputs whose cost must stay in proportion to their size. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { readImport } from '../../../support/cli/read-import.ts';
import { temporaryFolder } from '../../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());
const read = (name: string, content: string) => readImport(join(folder.path, name), content);

describe('delimited text', () => {
  it('builds no error for each row, whatever the widths of the rows', async (test) => {
    const captures = test.mock.method(Error, 'captureStackTrace');
    const rows = Array.from({ length: 1_000 }, (_, at) => `k${at},v${at % 2 ? ',\n' : ''}\n`);
    const { entries, code } = await read('a.csv', `Users of the shop\nkey,value\n${rows.join('')}`);
    assert.deepEqual([entries.length, code], [1_000, 0]);
    assert.ok(captures.mock.callCount() < 500, `${captures.mock.callCount()} errors`);
  });

  it('reads short rows below a wide header', async () => {
    const names = Array.from({ length: 8_000 }, (_, at) => `c${at}`);
    const text = `key,value,${names}\n${'a,b\n'.repeat(50_000)}`;
    const { entries } = await readImport(join(folder.path, 'a.csv'), text, { format: 'csv' });
    assert.equal(entries.length, 50_000);
  });

  it('decodes a cell with thousands of escapes', async () => {
    const text = `key\tvalue\na\t${'x\\\\\\t'.repeat(2_500)}`;
    const { values } = await readImport(join(folder.path, 'a.tsv'), text, { format: 'escaped' });
    assert.deepEqual(values, { a: 'x\\\t'.repeat(2_500) });
  });

  it('names the column of a duration that has megabytes', async () => {
    const { messages } = await read('a.csv', `key,value,n\na,b,${'1s'.repeat(4_000_000)}`);
    assert.match(messages, /"n" may be an expiry/);
    const ttl = await read('a.csv', `key,value,ttl\na,b,P${'1D'.repeat(1_000)}`);
    assert.match(ttl.messages, /its TTL .* is too long/);
  });

  it('names an unclosed quote that over 8 MiB follow, but none for a long line', async () => {
    const rest = 'x'.repeat(9_000_000);
    const { messages } = await read('a.csv', `key,value\na,"b\n${rest}`);
    assert.match(messages, /line 2: a quote is not closed .*, or it exceeds the limit of 8 MiB/);
    assert.match((await read('a.csv', `key,value\na,${rest}`)).messages, /line 2: it exceeds/);
  });
});

it('reads an exported variable with many equals signs', async () => {
  const value = `x${'='.repeat(1_000_000)}`;
  assert.deepEqual((await read('a.env', `export A=${value}`)).values, { A: value });
});

it('reads a variable of two lines with many escaped quotes', async () => {
  const value = `${"it\\'s ".repeat(20_000)}\nb`;
  const readAs = (format: 'env' | 'python-dotenv') =>
    readImport(join(folder.path, 'a'), `A='${value}'`, { format });
  assert.deepEqual((await readAs('env')).values, { A: value });
  assert.deepEqual((await readAs('python-dotenv')).values, { A: value.replaceAll('\\', '') });
});

it('reads a property that fills its file with escapes', async () => {
  const { messages } = await read('a.properties', `a=${'\\n'.repeat(2_000_000)}`);
  assert.match(messages, /line 1 is invalid: .*limit/);
});

it('numbers the lines of properties, and yields the last assignments in order', async () => {
  const text = 'a=1\r\n# c\\\rb=2\\\n  #3\\\\\n\n!c\nc=\\\n\na=4\\';
  const path = join(folder.path, 'a.properties');
  const { values } = await readImport(path, text, { format: 'properties' });
  assert.deepEqual(Object.entries(values), [
    ['b', '2#3\\'],
    ['c', ''],
    ['a', '4'],
  ]);
  const later = await readImport(path, text, { format: 'properties', fromLine: 8 });
  assert.deepEqual(later.values, { a: '4' });
});

describe('a heap of 48 MB', () => {
  const reader = new URL('../../../support/cli/read-import.js', import.meta.url);
  const blankLines = '\n'.repeat(600_000);
  for (const [name, content] of Object.entries({
    'blank.properties': `a=1${blankLines}`,
    'comments.properties': `a=1\n${'#\n'.repeat(600_000)}`,
    'comments.env': `a=1\r\n${'#\r\n'.repeat(1_300_000)}`,
    'object.csv': `key,value,n\na,1,{${'a:1 '.repeat(600_000)}`,
    'indented.jsonl': `{\n "key":"a",${blankLines} "value":"1"\n}\n`,
  })) {
    it(`is enough for ${name}`, () => {
      const path = join(folder.path, name);
      writeFileSync(path, content);
      const program = `
        const { readImport } = await import(${JSON.stringify(reader)});
        const path = ${JSON.stringify(path)};
        const { values } = await readImport(path, (await import('node:fs')).readFileSync(path));
        console.log(JSON.stringify(values));`;
      const args = ['--max-old-space-size=48', '--input-type=module', '-e', program];
      assert.equal(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout, '{"a":"1"}\n');
    });
  }
});
