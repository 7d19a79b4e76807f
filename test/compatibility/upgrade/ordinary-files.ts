/** Generates small files as common tools write them, each with the records that its author meant. */
import * as fc from 'fast-check';
import type { SourceOptions } from '../../../src/cli/backup/import-source.ts';

type Pairs = readonly (readonly [key: string, value: string])[];

export interface OrdinaryFile {
  readonly tool: string;
  readonly name: string;
  readonly text: string;
  /** Only flags that every release has. */
  readonly options: Partial<SourceOptions>;
  readonly pairs: Pairs;
}

interface Tool {
  readonly extension: string;
  readonly format?: SourceOptions['format'];
  readonly print: (pairs: Pairs) => string;
  /** Matches `KEY\0VALUE` if the tool cannot write the pair. */
  readonly unwritable?: RegExp;
}

/** The rows of a real file resemble each other, so a file draws from one or two families. */
const keyFamilies: readonly (readonly string[])[] = [
  ['timeout', 'host', 'mode', 'key'],
  ['user:1', 'user:2', 'cache:eviction'],
  ['DATABASE_URL', 'PORT', 'ALLOWED_HOSTS'],
  ['app/db/url', 'app.name', 'a-rather-long-key/of/over-24-characters'],
  ['1', '42', '1001'],
  ['Doe, Jane', 'Roe, Ann', 'Zoë Müller'],
  ['auth0|17', 'auth0|23', 'github|5'],
];
const valueFamilies: readonly (readonly string[])[] = [
  ['on', 'true', 'ttl', 'value', ''],
  ['30', '007', '1.5', '-2'],
  ['1,50', '2,75', '1.299,00'],
  ['read|write', 'read|admin'],
  ['a.example,b.example', 'red;green', 'Server=a;Database=b'],
  ['Hello, world', 'Grüße aus Zürich', "it's here.  Really", '#ff0000'],
  ['{"max": 5}', '["a","b"]', '"quoted"', '24" monitor', 'say "hi"'],
  ['C:\\temp\\new', 'C:\\Users\\ada', '^\\d+$', '{"text":"a\\nb"}'],
  ['postgres://db:5432/shop?ssl=1&a=b', 'http://db:80', 'c2VjcmV0IQ==', 'aGVsbG8='],
  ['first\nsecond', 'all:\n\tmake', 'a\tb'],
];

const lines = (rows: readonly string[]): string => rows.map((row) => `${row}\n`).join('');
const quoted = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;
const minimal = (delimiter: string) => (cell: string) =>
  /["\n]/.test(cell) || cell.includes(delimiter) ? quoted(cell) : cell;
const records = (pairs: Pairs, extra = {}) =>
  pairs.map(([key, value]) => ({ key, value, ...extra }));
const jsonLines = (values: readonly object[]) => lines(values.map((each) => JSON.stringify(each)));
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const notAName = /^[^\0]*[^\w./\0-]/;

function delimited(
  name: string,
  delimiter: string,
  encode: (cell: string) => string,
  unwritable?: RegExp,
): Record<string, Tool> {
  const format = delimiter === '\t' ? 'tsv' : 'csv';
  const common = { extension: format, format, ...(unwritable && { unwritable }) } as const;
  const print = (rows: readonly (readonly string[])[]) =>
    lines(rows.map((row) => row.map(encode).join(delimiter)));
  const withNotes = (pairs: Pairs) => pairs.map((pair) => [...pair, '"seconds, not ms"']);
  return {
    [name]: { ...common, print: (pairs) => print([['key', 'value'], ...pairs]) },
    [`${name} without a header`]: { ...common, print },
    [`${name} with notes`]: {
      ...common,
      print: (pairs) => print([['Name', 'Value', 'Note'], ...withNotes(pairs)]),
    },
  };
}

function assignments(extension: string, encode: (value: string) => string, bad: RegExp): Tool {
  return {
    extension,
    ...(extension === 'env' && { format: 'env' }),
    print: (pairs) => lines(pairs.map(([key, value]) => `${key}=${encode(value)}`)),
    unwritable: new RegExp(`${notAName.source}|${bad.source}`),
  };
}

function json(format: 'json' | 'jsonl' | 'consul' | 'etcd', print: Tool['print']): Tool {
  return { extension: format === 'jsonl' ? format : 'json', format, print };
}

const tools: Readonly<Record<string, Tool>> = {
  ...delimited('CSV', ',', minimal(',')),
  ...delimited('CSV with semicolons', ';', minimal(';')),
  ...delimited("Python's excel-tab", '\t', minimal('\t')),
  ...delimited("R's write.table", '\t', quoted),
  ...delimited('awk', '\t', String, /[\t\n]/),
  ...delimited('sqlite3', '|', String, /[|\n]/),
  '.env': assignments('env', String, /[\n#]|\0"/),
  '.env with double quotes': assignments('env', (value) => `"${value}"`, /"|\\n/),
  '.env with comments': assignments('env', (value) => `${value}  # see the wiki`, /[\n#]|\0"/),
  'a .properties file for a shell': assignments('properties', (value) => `'${value}'`, /['\n]/),
  'Properties.store': assignments(
    'properties',
    (value) => value.replace(/[\\:=#!]/g, '\\$&').replaceAll('\t', '\\t'),
    /\n/,
  ),
  'a JSON object': json('json', (pairs) => JSON.stringify(Object.fromEntries(pairs), undefined, 2)),
  'a JSON array': json('json', (pairs) => JSON.stringify(records(pairs), undefined, 2)),
  'JSON lines': json('jsonl', (pairs) => jsonLines(records(pairs))),
  'JSON lines with extra fields': json('jsonl', (pairs) =>
    jsonLines(records(pairs, { updated_by: 'ada', ttl: false })),
  ),
  'JSON lines with flags': {
    ...json('jsonl', (pairs) => jsonLines(records(pairs, { flags: 0 }))),
    // With base64 values, these are the records of Consul.
    unwritable: /=$/,
  },
  'consul kv export': json('consul', (pairs) =>
    JSON.stringify(pairs.map(([key, value]) => ({ key, flags: 0, value: base64(value) }))),
  ),
  'etcdctl get -w json': json('etcd', (pairs) => {
    const encoded = pairs.map(([key, value]) => [base64(key), base64(value)] as const);
    return JSON.stringify({ header: { raft_term: 2 }, kvs: records(encoded) });
  }),
  'quorate list': {
    extension: 'txt',
    format: 'list',
    print: (pairs) => lines(pairs.map(([key, value]) => `${key.padEnd(24)}  ${value}`)),
    unwritable: /[\t\n]/,
  },
};

const drawFrom = (families: readonly (readonly string[])[]) =>
  fc.shuffledSubarray([...families], { minLength: 1, maxLength: 2 }).map((some) => some.flat());

function filesOf(tool: string, { extension, format, print, unwritable }: Tool) {
  const tables = fc
    .tuple(drawFrom(keyFamilies), drawFrom(valueFamilies))
    .chain(([keys, values]) =>
      fc.uniqueArray(fc.tuple(fc.constantFrom(...keys), fc.constantFrom(...values)), {
        minLength: 1,
        maxLength: 4,
        selector: ([key]) => key,
      }),
    )
    .filter((pairs) => !pairs.some((pair) => unwritable?.test(pair.join('\0'))));
  const hints = fc.constantFrom('none', 'extension', 'flag');
  return fc.tuple(tables, hints).map(
    ([pairs, hint]): OrdinaryFile => ({
      tool,
      name: hint === 'extension' ? `input.${extension}` : 'input',
      text: print(pairs),
      options: hint === 'flag' && format ? { format } : {},
      pairs,
    }),
  );
}

export async function ordinaryFiles(seed: number, filesPerTool: number): Promise<OrdinaryFile[]> {
  const samples = Object.entries(tools).map(([name, tool], index) =>
    fc.sample<OrdinaryFile>(filesOf(name, tool), {
      seed: seed + index,
      numRuns: filesPerTool,
      plugins: [fc.unbiased()],
    }),
  );
  return (await Promise.all(samples)).flat();
}
