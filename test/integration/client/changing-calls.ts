/**
 * Every way to change something, and the names of those that change nothing. `write-outcomes.slow.test.ts`
 * requires each RPC, HTTP route, client method and command to appear here.
 *
 * Before a call, its `key` holds "1", as do `key:a` and `key:b`, and a ring change is under way.
 */
import { noVersion } from '../../../src/cli/backup/formats/import-item.ts';
import { rateLimitStore } from '../../../src/client/adapters/express-rate-limit.ts';
import { keyvStore } from '../../../src/client/adapters/keyv.ts';
import { type QuorateClient, text } from '../../../src/client/index.ts';

export interface Fixture {
  readonly key: string;
  /** The version of `key`. */
  readonly version: string;
  /** A lease on the lock `key/held`. */
  readonly lease: string;
  /** A CSV file with more new keys than fit in one batch. */
  readonly file: string;
}

const transactionOf = ({ key, version }: Fixture) => ({
  steps: [
    { textKey: key, ifVersion: version, put: { value: 'new' } },
    { textKey: `${key}:a`, delete: true },
  ],
});

/** The JSON requests of each changing RPC. The typed client's calls cover `pipeline`. */
export const rpcs: Record<string, readonly ((fixture: Fixture) => object)[]> = {
  put: [
    ({ key }) => ({ textKey: key, value: 'new' }),
    ({ key, version }) => ({ textKey: key, value: 'new', ifVersion: version }),
  ],
  delete: [({ key }) => ({ textKey: key }), ({ key }) => ({ textKey: key, ifPresent: true })],
  increment: [({ key }) => ({ textKey: key, by: 1 })],
  expire: [({ key }) => ({ textKey: key, ttl: '60s' })],
  transact: [transactionOf],
  acquire: [({ key }) => ({ name: key })],
  renew: [({ lease }) => ({ lease })],
  release: [({ lease }) => ({ lease })],
  dropHints: [() => ({ node: 'replica0' })],
  changeRing: [() => ({ action: 'ACTION_PAUSE' })],
  importEntries: [
    ({ key }) => ({
      asNew: true,
      entries: [{ textKey: `${key}/c`, value: '1', version: noVersion }],
    }),
  ],
  pipeline: [],
};

export const readOnlyRpcs = [
  ...['get', 'list', 'watch', 'describeCluster', 'locateKey', 'listEntries', 'listHints'],
  ...['snapshot', 'exportEntries', 'sampleTraffic'],
];

const json = { 'content-type': 'application/json' };

/** The path and options of requests to each route, except GET routes and the Connect routes. */
export const routes: Record<string, readonly ((fixture: Fixture) => [string, RequestInit])[]> = {
  'PUT /v1/keys/{key}': [
    ({ key }) => [`/v1/keys/${key}`, { body: 'new' }],
    ({ key, version }) => [
      `/v1/keys/${key}`,
      { body: '', headers: { 'if-match': `"${version}"` } },
    ],
  ],
  'PATCH /v1/keys/{key}': [({ key }) => [`/v1/keys/${key}?ttl=1h`, {}]],
  'DELETE /v1/keys/{key}': [({ key }) => [`/v1/keys/${key}`, {}]],
  'POST /put': [({ key }) => ['/put', { body: JSON.stringify({ key, value: 1 }), headers: json }]],
  'DELETE /delete': [({ key }) => [`/delete?key=${key}`, {}]],
};

/** A call, and whether it makes further requests after its first write has succeeded. */
type Row<Call> = readonly [call: Call, steps?: 'several steps'];

type ClientCall = (client: QuorateClient, fixture: Fixture) => Promise<unknown>;

const pairs = (key: string): [string, string][] => ['a', 'b'].map((each) => [key + each, 'new']);
const work = () => undefined;

export const clientCalls: Record<string, readonly Row<ClientCall>[]> = {
  put: [
    [(client, { key }) => client.put(key, 'new')],
    [(client, { key }) => client.put(`${key}/c`, 'new', { ifAbsent: true })],
    [(client, { key, version }) => client.put(key, 'new', { ifVersion: version })],
  ],
  delete: [[(client, { key }) => client.delete(key)]],
  expire: [[(client, { key }) => client.expire(key, 60_000)]],
  increment: [[(client, { key }) => client.increment(key)]],
  update: [[(client, { key }) => client.update(key, () => 'new')]],
  transact: [
    [(client, { key, version }) => client.transact([{ key, ifVersion: version, put: 'new' }])],
  ],
  transaction: [[(client, { key }) => client.transaction((tx) => tx.put(key, 'new'))]],
  putMany: [
    [(client, { key }) => client.putMany(pairs(key)), 'several steps'],
    [(client, { key }) => client.putMany([[key, 'new'], 'no pair' as never]), 'several steps'],
  ],
  deleteMany: [[(client, { key }) => client.deleteMany([key, `${key}:a`]), 'several steps']],
  clear: [[(client, { key }) => client.view(text, { prefix: key }).clear(), 'several steps']],
  runOnce: [[(client, { key }) => client.runOnce(key, work)]],
  lock: [[(client, { key }) => client.lock(key, work)]],
  tryLock: [[(client, { key }) => client.tryLock(key, work)]],
  lead: [[(client, { key }) => client.lead(key, { signal: AbortSignal.timeout(5_000) }, work)]],
  claim: [[(client, { key }) => client.claim(key, work), 'several steps']],
  register: [[(client, { key }) => client.register(`${key}/c`, 'new')]],
};

export const readOnlyClientCalls = [
  ...['constructor', 'view', 'get', 'getEntry', 'getMany', 'exists', 'ttl', 'list', 'watch'],
  ...['mirror', 'close'],
];

/** The adapters' calls that combine several writes. The others pass on the error of one client call. */
export const adapterCalls: Record<string, readonly Row<ClientCall>[]> = {
  'Keyv deleteMany': [
    [
      (client, { key }) => {
        const store = Object.assign(keyvStore(client), { namespace: key });
        return store.deleteMany([`${key}:a`, `${key}:b`]);
      },
      'several steps',
    ],
  ],
  'rate limit resetAll': [
    [(client, { key }) => rateLimitStore(client, `${key}:`).resetAll(), 'several steps'],
  ],
};

/** The arguments of each command that changes a running cluster. */
export const commands: Record<string, readonly Row<(fixture: Fixture) => string>[]> = {
  put: [[({ key }) => `${key} new`], [({ key, version }) => `${key} new --if-version ${version}`]],
  delete: [
    [({ key }) => `${key} ${key}:a`, 'several steps'],
    [({ key }) => `${key} ${key}:a --if-present`, 'several steps'],
    [({ key }) => `${key} --prefix`, 'several steps'],
  ],
  increment: [[({ key }) => key]],
  expire: [[({ key }) => `${key} 1h`]],
  transact: [[(fixture) => JSON.stringify(transactionOf(fixture))]],
  ring: [[() => 'pause', 'several steps']],
  hints: [[() => 'drop replica0', 'several steps']],
  import: [[({ file }) => file, 'several steps']],
  rpc: [[({ key }) => `KeyValueService/Delete {"textKey":"${key}"}`]],
  lock: [[({ key }) => `${key} -- true`]],
  bench: [[() => '--keys 200', 'several steps']],
};

/** These read a cluster, run nodes, or work on local files. */
export const readOnlyCommands = [
  ...['get', 'exists', 'ttl', 'list', 'watch', 'locks', 'locate', 'status', 'usage', 'top'],
  ...['entries', 'ping', 'snapshot', 'export', 'salvage', 'console', 'completion', 'version'],
  ...['cluster', 'replica', 'certificates', 'user', 'compact', 'migrate'],
];
