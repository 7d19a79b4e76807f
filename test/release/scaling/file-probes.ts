/** Commands that need no running cluster. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { times } from '../limits/dataset.ts';
import { writeFormat1Data } from './format-1-data.ts';
import { assertCount, documentOf, keyAt, lines, write } from './inputs.ts';
import { commandProbe, type Probe, type ProbeScope, type Suite, type Traits } from './probe.ts';

const value = 'v'.repeat(100);
const key = (index: number) => keyAt('key', index);
const base64 = (text: string) => Buffer.from(text).toString('base64');
const rows = (count: number) => lines(count, (index) => `${key(index)},${value}`);
const streamed = { dimension: 'keys', usual: 10_000, streams: true } as const;
const whole = { dimension: 'keys', usual: 10_000 } as const;
/** These formats are limited to 4 MiB. */
const small = { dimension: 'keys', usual: 3_000 } as const;
const large = { dimension: 'value bytes', usual: 80_000 } as const;
const largeRecords = 10;

/** Verifies a file, which has one record per unit of size unless the values grow. */
function verify(
  file: string,
  traits: Traits,
  contentAt: (size: number) => string,
  ...flags: string[]
): Probe {
  return commandProbe(`import (--verify ${file})`, traits, async (scope) => {
    const args = ['import', write(scope, file, contentAt(scope.size)), '--verify', ...flags];
    const { records } = JSON.parse(await scope.quorate([...args, '-o', 'json']));
    assert.equal(records, traits.dimension === 'keys' ? scope.size : largeRecords);
  });
}

function largeRows(lineAt: (key: string) => string): string {
  return lines(largeRecords, (index) => lineAt(key(index)));
}

const imports = [
  verify('rows.csv', streamed, (size) => `key,value\n${rows(size)}`),
  verify('title.csv', streamed, (size) => `Settings\nkey,value\n${rows(size)}`),
  verify('expiry.tsv', streamed, (size) => {
    const rowAt = (index: number) => `${key(index)}\t${value}\t2090-01-31 13:00:00 Europe/Paris`;
    return `key\tvalue\texpires\n${lines(size, rowAt)}`;
  }),
  verify('records.jsonl', streamed, (size) =>
    lines(size, (index) => JSON.stringify({ key: key(index), value })),
  ),
  verify('object.json', whole, (size) =>
    JSON.stringify(Object.fromEntries(times(size, (index) => [key(index), value]))),
  ),
  verify('etcd.json', whole, (count) => {
    const kvs = times(count, (index) => ({
      key: base64(key(index)),
      create_revision: 1,
      value: base64(value),
    }));
    return JSON.stringify({ header: { cluster_id: 1 }, kvs, count });
  }),
  verify('consul.json', whole, (size) =>
    JSON.stringify(
      times(size, (index) => ({ key: key(index), flags: 0, value: base64(value) })),
      undefined,
      '\t',
    ),
  ),
  verify('app.env', small, (size) => lines(size, (index) => `${key(index)}="${value}"`)),
  verify('app.properties', small, (size) => lines(size, (index) => `${key(index)}=${value}`)),
  verify('quoted.csv', large, (size) => {
    const cell = 'a, ""b""\nc'.repeat(size / 10);
    return `key,value\n${largeRows((name) => `${name},"${cell}"`)}`;
  }),
  verify(
    'indented.jsonl',
    large,
    (size) =>
      largeRows((name) => JSON.stringify({ key: name, value: documentOf(size / 2) }, undefined, 1)),
    '--format=jsonl',
  ),
  verify('multiline.env', { ...large, usual: 30_000 }, (size) =>
    largeRows((name) => `${name}="${'some text\n'.repeat(size / 10)}"`),
  ),
  verify('continued.properties', { ...large, usual: 30_000 }, (size) =>
    largeRows((name) => `${name}=${'one line\\\n'.repeat(size / 10)}end`),
  ),
  verify('blank-lines.properties', { ...large, usual: 39_000 }, (size) =>
    largeRows((name) => `${name}=1${'\n'.repeat(size)}`),
  ),
];

/** Users who each have a role of their own, and one that they share. */
export function usersFile(users: number, sharedGrants: number): string {
  const own = (index: number) =>
    `role r${index} read,write u${index}:\nuser ${keyAt('user', index)} r${index},shared`;
  const shared = (index: number) => `role shared read,write ${keyAt('tenant:', index)}:`;
  return lines(sharedGrants, shared) + lines(users, own);
}

async function addAndRemove(scope: ProbeScope, users: string): Promise<void> {
  const path = join(scope.folder, write(scope, 'users.txt', users));
  await scope.quorate(['user', 'add', 'ada', 'shared']);
  assertCount(readFileSync(path), 'user ada ', 1);
  await scope.quorate(['user', 'remove', 'ada']);
  assertCount(readFileSync(path), 'user ada ', 0);
}

async function certify(scope: ProbeScope, nodes: number, users: number): Promise<void> {
  const nodeAt = (index: number) => `n${index} 127.0.0.1 ${9_000 + index}`;
  write(scope, 'replicas.txt', lines(nodes, nodeAt));
  // The second run reads the certificates that the first has issued.
  for (const names of [[times(users, (index) => `user${index}`).join()], []]) {
    await scope.quorate(['certificates', ...names]);
  }
  const count = (kind: string) => readdirSync(join(scope.folder, 'certificates', kind)).length;
  assert.deepEqual([count('nodes'), count('users')], [nodes, users]);
}

const users = { dimension: 'users', usual: 2_000 } as const;
const grants = { dimension: 'grants', usual: 2_000 } as const;

export const fileSuite: Suite = {
  grow: async () => undefined,
  probes: [
    ...imports,
    commandProbe('user (list)', users, async (scope) => {
      write(scope, 'users.txt', usersFile(scope.size, 1));
      assertCount(await scope.quorate(['user', 'list']), 'user0', scope.size);
    }),
    commandProbe('user (list)', grants, async (scope) => {
      write(scope, 'users.txt', usersFile(1, scope.size));
      assertCount(await scope.quorate(['user', 'list']), 'tenant:', 2 * scope.size);
    }),
    commandProbe('user (add, remove)', users, (scope) =>
      addAndRemove(scope, usersFile(scope.size, 1)),
    ),
    commandProbe('user (add, remove, with as many users)', { ...grants, usual: 400 }, (scope) =>
      addAndRemove(scope, usersFile(scope.size, scope.size)),
    ),
    commandProbe('certificates', { ...users, usual: 50 }, (scope) => certify(scope, 1, scope.size)),
    commandProbe('certificates', { dimension: 'nodes', usual: 20 }, (scope) =>
      certify(scope, scope.size, 1),
    ),
    commandProbe(
      'migrate',
      { ...streamed, usual: 2_000, prepare: writeFormat1Data },
      async ({ quorate, size }) => {
        const { values } = JSON.parse(await quorate(['migrate', 'data', '-o', 'json']));
        assert.ok(values > size, `${values} values were migrated`);
      },
    ),
    commandProbe('cluster', { dimension: 'nodes', usual: 1 }, async ({ quorate, size, stage }) => {
      const flags = [`--nodes=${size}`, `--port=${stage.port}`, '--in-memory', '--no-zookeeper'];
      await quorate(['cluster', ...flags], { until: /Quorate is ready/ });
    }),
  ],
};
