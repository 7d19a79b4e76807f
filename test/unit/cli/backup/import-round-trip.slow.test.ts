/** Whatever Quorate or a common tool prints is imported unchanged, at once or by a command that the refusal gives. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { exportLines } from '../../../../src/cli/backup/formats/export-format.ts';
import type { SourceOptions } from '../../../../src/cli/backup/import-source.ts';
import { entryLineOf } from '../../../../src/cli/framework/key-value-output.ts';
import type { EntryResult } from '../../../../src/client/transport/responses.ts';
import { readImport } from '../../../support/cli/read-import.ts';
import { fc } from '../../../support/fast-check.ts';
import { temporaryFolder } from '../../../support/processes.ts';

type Pairs = readonly (readonly [key: string, value: string])[];

interface Writer {
  readonly print: (pairs: Pairs) => string | Promise<string>;
  /** The file's extension. Every output is also read without one, as from a pipe. */
  readonly extension: string;
  /** The options with which a script reads the output, whatever its data. */
  readonly options: Partial<SourceOptions>;
  /** Text that the tool cannot write in a way that any reader could recognize. */
  readonly unwritable?: RegExp;
}

const lines = (rows: readonly string[]): string => rows.map((row) => `${row}\n`).join('');
const records = (pairs: Pairs): object[] => pairs.map(([key, value]) => ({ key, value }));
const sequence = (values: readonly unknown[], indent: number | string): string =>
  lines(values.map((value) => JSON.stringify(value, undefined, indent)));
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const entryOf = ([key, text]: Pairs[number]): EntryResult => ({
  key,
  value: { kind: 'text', text },
  version: '01a2831266d10000-replica0',
  writeTimeMs: 0,
  expireTimeMs: undefined,
  token: 1,
});
const list = (pairs: Pairs) =>
  lines(pairs.map((pair) => entryLineOf(pair[0], entryOf(pair), 'json')));
const quoted = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;
const jqEscaped = (cell: string): string =>
  JSON.stringify(cell).slice(1, -1).replaceAll('\\"', '"');

/** A tool that writes delimited rows, with and without a header. */
function delimited(
  name: string,
  options: Partial<SourceOptions> & { readonly delimiter: string },
  encode: (cell: string) => string,
  unwritable?: RegExp,
): Record<string, Writer> {
  const print = (pairs: Pairs) =>
    lines(pairs.map((row) => row.map(encode).join(options.delimiter)));
  const extension = options.delimiter === '\t' ? 'tsv' : 'csv';
  const common = { extension, options, ...(unwritable && { unwritable }) };
  return {
    [name]: { ...common, print: (pairs) => print([['key', 'value'], ...pairs]) },
    [`${name} without a header`]: { ...common, options: { ...options, headerless: true }, print },
  };
}

function spreadsheet(name: string, delimiter: string): Record<string, Writer> {
  const needsQuotes = new RegExp(`["\n${delimiter}]`);
  const encode = (cell: string) => (needsQuotes.test(cell) ? quoted(cell) : cell);
  return delimited(name, { format: delimiter === '\t' ? 'tsv' : 'csv', delimiter }, encode);
}

function json(format: 'json' | 'jsonl' | 'consul' | 'etcd', print: Writer['print']): Writer {
  return { print, extension: 'json', options: { format } };
}

function assignments(
  format: 'env' | 'python-dotenv' | 'properties',
  encode: (key: string, value: string) => string,
  unwritable?: RegExp,
): Writer {
  const print = (pairs: Pairs) => lines(pairs.map((pair) => encode(...pair)));
  const extension = format === 'properties' ? format : 'env';
  return { print, extension, options: { format }, ...(unwritable && { unwritable }) };
}

const javaEscaped = (text: string): string => jqEscaped(text).replace(/[ =:#!]/g, '\\$&');
const notAName = /^[^\0]*[^\w\0][^\0]*\0/;

const writers: Readonly<Record<string, Writer>> = {
  'quorate export': json('jsonl', async (pairs) =>
    lines(await Array.fromAsync(exportLines([pairs.map(entryOf)]))),
  ),
  'quorate list -o json': json('jsonl', list),
  'a JSON object': json('json', (pairs) => sequence([Object.fromEntries(pairs)], 0)),
  'jq .': json('json', (pairs) => sequence([records(pairs)], 2)),
  "jq '.[]'": json('jsonl', (pairs) => sequence(records(pairs), 2)),
  "jq -c '.[]'": json('jsonl', (pairs) => sequence(records(pairs), 0)),
  "jq '.[] | [.key, .value]'": json('jsonl', (pairs) => sequence(pairs, 2)),
  'consul kv export': json('consul', (pairs) =>
    sequence([pairs.map(([key, value]) => ({ key, flags: 0, value: base64(value) }))], '\t'),
  ),
  'etcdctl get -w json': json('etcd', (pairs) => {
    const kvs = pairs.map(([key, value]) => ({
      key: base64(key),
      create_revision: 2,
      value: base64(value),
    }));
    return JSON.stringify({ header: { cluster_id: 1 }, kvs });
  }),
  '.env with JSON strings': assignments(
    'python-dotenv',
    (key, value) => `${key}=${JSON.stringify(value)}`,
    notAName,
  ),
  'python-dotenv': assignments(
    'python-dotenv',
    (key, value) => `${key}='${value.replace(/[\\']/g, '\\$&')}'`,
    notAName,
  ),
  'Properties.store': assignments(
    'properties',
    (key, value) => `${javaEscaped(key)}=${javaEscaped(value)}`,
  ),
  ...spreadsheet('CSV', ','),
  ...spreadsheet('CSV with semicolons', ';'),
  ...spreadsheet("Python's excel-tab", '\t'),
  ...delimited('jq @csv', { format: 'csv', delimiter: ',' }, quoted),
  ...delimited('jq @tsv', { format: 'escaped', delimiter: '\t' }, jqEscaped),
  ...delimited('awk', { format: 'unquoted', delimiter: '\t' }, String, /[\t\n]/),
  ...delimited('sqlite3', { format: 'unquoted', delimiter: '|' }, String, /[|\n]/),
};

const punctuation = [...'"",;|=#\\\'{[ ', '""', '  ', '\\n', 'é'];
const textOf = (parts: readonly string[], minLength: number) =>
  fc.array(fc.constantFrom(...parts), { minLength, maxLength: 4 }).map((each) => each.join(''));
const words = ['a', 'b', 'A1', '7', 'x'.repeat(24)];
const keys = fc
  .oneof(textOf(words, 1), textOf([...words, ...punctuation], 1))
  .filter((key) => key === key.trim());
const values = fc.oneof(
  textOf(words, 0),
  textOf([...words, ...punctuation, '\t', '\n', 'hex:00'], 0),
);

const runs = 100;
const folder = temporaryFolder();
after(() => folder.remove());

/** Imports a file as a user who knows its writer does: without flags, and then by the refusal's command. */
async function importAsAdvised(path: string, text: string, truth: Partial<SourceOptions>) {
  const first = await readImport(path, text);
  if (first.code === 0) return first;
  const isTrue = (reading: object): boolean =>
    Object.entries(reading).every(([name, value]) => value === Object(truth)[name]);
  const reading = first.offered.find(isTrue);
  assert.deepEqual(first.values, {}, first.messages);
  // A first key with quotes or brackets can hide the format or the delimiter, which the user must then name.
  if (!/^(\w+[,;|\t=]|"\w+",|[[{]\n|\{"key")/.test(text)) return readImport(path, text, truth);
  assert.ok(reading, `no command reads ${text}${first.messages}`);
  const second = await readImport(path, text, reading);
  // A key that starts with "# " raises a second question, because its row may be a comment.
  const next = /^"?# /m.test(text) && second.offered.find(isTrue);
  return next ? readImport(path, text, { ...reading, ...next }) : second;
}

describe('an import round-trips the output of', () => {
  for (const [name, { print, extension, options, unwritable }] of Object.entries(writers)) {
    it(name, async () => {
      const pair = fc.tuple(keys, values).filter((each) => !unwritable?.test(each.join('\0')));
      const tables = fc.uniqueArray(pair, { minLength: 1, maxLength: 3, selector: ([key]) => key });
      const fileNames = fc.constantFrom(`input.${extension}`, 'input');
      const property = fc.property(
        tables,
        fileNames,
        fc.boolean(),
        async (pairs, fileName, isScript) => {
          const text = await print(pairs);
          const read = isScript ? readImport : importAsAdvised;
          const { values, code, messages } = await read(join(folder.path, fileName), text, options);
          assert.deepEqual([values, code], [Object.fromEntries(pairs), 0], text + messages);
        },
      );
      await fc.assert(property, { numRuns: runs });
    });
  }
});
