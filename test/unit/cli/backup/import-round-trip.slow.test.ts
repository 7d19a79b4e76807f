/** Whatever Quorate or a common tool prints is imported unchanged, or refused. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { exportLines } from '../../../../src/cli/backup/formats/export-format.ts';
import type { SourceOptions } from '../../../../src/cli/backup/import-source.ts';
import type { OutputFormat } from '../../../../src/cli/framework/flags.ts';
import { entryLineOf } from '../../../../src/cli/framework/key-value-output.ts';
import type { EntryResult } from '../../../../src/client/transport/responses.ts';
import { readImport } from '../../../support/cli/read-import.ts';
import { fc } from '../../../support/fast-check.ts';
import { temporaryFolder } from '../../../support/processes.ts';

type Pairs = readonly (readonly [key: string, value: string])[];

interface Writer {
  readonly print: (pairs: Pairs) => string | Promise<string>;
  /** The options without which the output is always refused. */
  readonly given?: Partial<SourceOptions>;
  /** The options with which the output must always round-trip; absent if the output is lossy. */
  readonly options?: Partial<SourceOptions>;
  /** Text that the tool cannot write in a way that any reader could recognize. */
  readonly unwritable?: RegExp;
}

const lines = (rows: readonly string[]): string => rows.map((row) => `${row}\n`).join('');
const records = (pairs: Pairs): object[] => pairs.map(([key, value]) => ({ key, value }));
const sequence = (values: readonly unknown[], indent: number): string =>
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
const list = (format: OutputFormat) => (pairs: Pairs) =>
  lines(pairs.map((pair) => entryLineOf(pair[0], entryOf(pair), format)));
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
  const common = { options, ...(unwritable && { unwritable }) };
  return {
    [name]: { ...common, print: (pairs) => print([['key', 'value'], ...pairs]) },
    [`${name} without a header`]: { ...common, options: { ...options, headerless: true }, print },
  };
}

function spreadsheet(name: string, delimiter: string): Record<string, Writer> {
  const needsQuotes = new RegExp(`["\n${delimiter}]`);
  const encode = (cell: string) => (needsQuotes.test(cell) ? quoted(cell) : cell);
  return delimited(name, { format: 'csv', delimiter }, encode);
}

const writers: Readonly<Record<string, Writer>> = {
  'quorate export': {
    print: async (pairs) => {
      const rows: string[] = [];
      for await (const row of exportLines([pairs.map(entryOf)])) rows.push(row);
      return lines(rows);
    },
    options: {},
  },
  'quorate list -o json': { print: list('json'), options: {} },
  'quorate list -o raw': { print: list('raw') },
  'quorate list': { print: list('table'), given: { format: 'list' } },
  'a JSON object': {
    print: (pairs) => sequence([Object.fromEntries(pairs)], 0),
    options: { format: 'json' },
  },
  'jq .': { print: (pairs) => sequence([records(pairs)], 2), options: {} },
  "jq '.[]'": { print: (pairs) => sequence(records(pairs), 2), options: {} },
  "jq -c '.[]'": { print: (pairs) => sequence(records(pairs), 0), options: {} },
  "jq '.[] | [.key, .value]'": {
    print: (pairs) => sequence(pairs, 2),
    options: { format: 'jsonl' },
  },
  'consul kv export': {
    print: (pairs) =>
      sequence([pairs.map(([key, value]) => ({ key, flags: 0, value: base64(value) }))], 2),
    options: {},
  },
  'etcdctl get -w json': {
    print: (pairs) => {
      const kvs = pairs.map(([key, value]) => ({
        key: base64(key),
        create_revision: 2,
        value: base64(value),
      }));
      return JSON.stringify({ header: { raft_term: 2 }, kvs });
    },
    options: {},
  },
  '.env with JSON strings': {
    print: (pairs) => lines(pairs.map(([key, value]) => `${key}=${JSON.stringify(value)}`)),
    unwritable: /^[^\0]*[^\w\0][^\0]*\0/,
  },
  ...spreadsheet('CSV', ','),
  ...spreadsheet('CSV with semicolons', ';'),
  ...spreadsheet("Python's excel-tab", '\t'),
  ...delimited('jq @csv', { format: 'csv', delimiter: ',' }, quoted),
  ...delimited('jq @tsv', { format: 'escaped', delimiter: '\t' }, jqEscaped, /(^|\0)".*""/),
  ...delimited('awk', { format: 'unquoted', delimiter: '\t' }, String, /[\t\n]|(^|\0)".*""/),
  ...delimited('sqlite3', { format: 'unquoted', delimiter: '|' }, String, /[|\n]|(^|\0)".*""/),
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

/** The lowest acceptance rate is about 40%. With fewer runs, chance takes it below the minimum. */
const runs = 100;
const folder = temporaryFolder();
after(() => folder.remove());

describe('an import round-trips or refuses its input', () => {
  for (const [name, { print, given, options, unwritable }] of Object.entries(writers)) {
    it(name, async () => {
      const pair = fc.tuple(keys, values).filter((each) => !unwritable?.test(each.join('\0')));
      const tables = fc.uniqueArray(pair, { minLength: 1, maxLength: 3, selector: ([key]) => key });
      let accepted = 0;
      const property = fc.property(tables, async (pairs) => {
        const text = await print(pairs);
        const expected = Object.fromEntries(pairs);
        const path = join(folder.path, 'input');
        const detected = await readImport(path, text, given);
        const isAccepted = detected.code === 0;
        if (isAccepted) accepted++;
        // A refusal may keep other rows, but none of them may be altered.
        const stored = isAccepted ? detected.values : { ...expected, ...detected.values };
        assert.deepEqual(stored, expected, text);
        if (isAccepted || options === undefined) return;
        const named = await readImport(path, text, options);
        assert.deepEqual([named.values, named.code], [expected, 0], text + named.messages);
      });
      await fc.assert(property, { numRuns: runs });
      assert.ok(accepted >= runs / 4, `only ${accepted} of ${runs} were accepted`);
    });
  }
});
