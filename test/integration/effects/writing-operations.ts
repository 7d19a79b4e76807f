/** The product's writing operations. A new operation counts as writing unless it is listed as read-only. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { QuorateClient, text } from '../../../src/client/index.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { httpRoutes } from '../../../src/server/api/http/routes/routes.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { archivePath } from '../../compatibility/upgrade/golden-fixture.ts';
import { SingleReplicaEngine } from '../../support/network/http-test-server.ts';
import { runCli, writeReplicas } from '../../support/processes.ts';
import * as table from '../client/changing-calls.ts';
import { connect, type Fixture, timeoutMs } from './observed-node.ts';

/** Looks up an operation in a test's table, and fails if the table does not cover it. */
export function rowOf<Row>(rows: Readonly<Record<string, Row>>, name: string): Row {
  return rows[name] ?? assert.fail(`${name} is not covered: add it to this test's table`);
}

export const writingMethods = [
  ...Object.getOwnPropertyNames(QuorateClient.prototype),
  'clear',
].filter((name) => !table.readOnlyClientCalls.includes(name));

type ClientCall = (fixture: Fixture, options: object) => Promise<unknown>;
const work = () => undefined;

/** Unlike the calls in `changing-calls.ts`, these take options, and end by themselves. */
export const clientCalls: Record<string, ClientCall> = {
  put: ({ client, key }, options) => client.put(key, 'new', options),
  'put with a version': ({ client, key, version }, options) =>
    client.put(key, 'new', { ifVersion: version, ...options }),
  delete: ({ client, key }, options) => client.delete(key, options),
  expire: ({ client, key }, options) => client.expire(key, 60_000, options),
  increment: ({ client, key }, options) => client.increment(key, 1, options),
  update: ({ client, key }, options) => client.update(key, () => 'new', options),
  transact: ({ client, key }, options) => client.transact([{ key, put: 'new' }], options),
  transaction: ({ client, key }, options) =>
    client.transaction((tx) => tx.put(key, 'new'), options),
  putMany: ({ client, key }, options) => client.putMany([[key, 'new']], options),
  deleteMany: ({ client, key }, options) => client.deleteMany([key], options),
  clear: ({ client, key }, options) => client.view(text, { prefix: key }).clear(options),
  runOnce: ({ client, key }, options) => client.runOnce(key, options, work),
  lock: ({ client, key }, options) => client.lock(key, options, work),
  tryLock: ({ client, key }, options) => client.tryLock(key, options, work),
  claim: ({ client, key }, options) => client.claim(key, options, work),
  register: ({ client, key }, options) => client.register(`${key}/c`, 'new', options),
  lead: ({ client, key }, options) => {
    const term = new AbortController();
    return client.lead(key, { signal: term.signal, ...options }, () => term.abort());
  },
  view: async ({ client, key }, options) => client.view(text, options).put(key, 'new'),
  connect: async ({ key, address }, options) => {
    const client = await connect(address, options);
    await client.put(key, 'new').finally(() => client.close());
  },
};

export const writingRpcs = Object.entries(methods).filter(([, { isWrite }]) => isWrite);

const components = { engine: new SingleReplicaEngine(), logger: silentLogger, metrics: {} };
export const writingRoutes = httpRoutes(components as never)
  .map(({ method, path }) => `${method} ${path}`)
  .filter((name) => !/^GET |^POST \/(quorate|grpc\.reflection)\./.test(name));

const otherCommands = [
  // These only read.
  ...['get', 'exists', 'ttl', 'list', 'watch', 'locks', 'locate', 'status', 'usage', 'top'],
  ...['entries', 'ping', 'completion', 'version'],
  // These run other commands or nodes, and make no write of their own to which an input could apply.
  ...['console', 'cluster', 'replica'],
];
export const writingCommands = allCommands.filter(({ names }) => !otherCommands.includes(names[0]));

/** Extracts stopped nodes' directories into a folder. */
function unpack(archive: string, member: string, folder: string): string {
  execFileSync('tar', ['-xzf', archivePath(archive), '-C', folder, member]);
  return `${folder}/${member}`;
}

/** Each function creates the files that its command needs, and returns the command's arguments. */
export const commandArguments: Record<string, readonly ((fixture: Fixture) => string)[]> = {
  ...Object.fromEntries(
    Object.entries(table.commands).map(([name, rows]) => [name, rows.map(([row]) => row)]),
  ),
  bench: [() => '--keys 2 --seconds 0.1 --in-flight 1'],
  export: [({ folder }) => `${folder}/backup`],
  salvage: [({ folder }) => `${folder}/backup`],
  snapshot: [({ folder }) => `${folder}/backup`],
  user: [({ folder }) => `add ada admin --users ${folder}/users`],
  certificates: [
    ({ folder }) => `ada --directory ${folder}/tls --replicas ${writeReplicas(folder, [9090])}`,
  ],
  compact: [({ folder }) => unpack('format-5', 'data/replica0', folder)],
  migrate: [({ folder }) => unpack('format-1', 'data', folder)],
};

export function runCommand({ address }: Fixture, line: string, variables = {}) {
  const env = { QUORATE_SERVER: address, QUORATE_TIMEOUT: `${timeoutMs}ms`, ...variables };
  return runCli(line.split(/ +/), { env });
}
