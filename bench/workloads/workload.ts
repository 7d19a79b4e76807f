/** The workloads of the etcd comparison. */
import type { Distribution } from '../support/key-choice.ts';
import { jsonValue, textValue, value } from '../support/values.ts';

export const defaultWorkloadNames = ['put', 'get', 'ycsb-a', 'ycsb-b', 'ycsb-f'] as const;
export const clientNames = ['grpc-go', 'grpc-go-pipeline', 'node'] as const;
export type ClientName = (typeof clientNames)[number];

export interface Workload {
  readonly title: string;
  /** The clients that implement the workload. */
  readonly clients: readonly ClientName[];
  /** Replaces the default of `--callers`, which would overload a cluster with this workload. */
  readonly defaultCallers?: readonly number[];
  /** `mix` consists of gets and puts. The Go generator documents the other operations. */
  readonly operation:
    | 'mix'
    | 'cas'
    | 'create'
    | 'put-ttl'
    | 'touch'
    | 'increment'
    | 'list'
    | 'lock'
    | 'transact'
    | 'watch';
  readonly distribution: Distribution | 'one-key';
  /** Quorate receives the value as JSON if `isJson` is set. etcd always stores its text. */
  readonly value: string;
  readonly isJson?: boolean;
  /** The number of keys, if the workload has its own instead of the `--keys` shared ones. */
  readonly ownKeys?: number;
  readonly readShare: number;
  /** YCSB's read-modify-write: a get and an unconditional put, counted as one operation. */
  readonly readBeforeWrite?: boolean;
  /** The keys of a list or a transaction, or the watchers that a put must reach. */
  readonly fanOut?: number;
  readonly hasRequestId?: boolean;
  /** Where lock calls go: to a random node, to a node assigned to the caller, or to the first node. */
  readonly routing?: 'any-node' | 'own-node' | 'first-node';
}

const put: Workload = {
  title: 'Put',
  clients: clientNames,
  operation: 'mix',
  distribution: 'uniform',
  value,
  readShare: 0,
};
const unpipelined: Workload = { ...put, clients: ['grpc-go', 'node'] };
const ycsb: Workload = { ...unpipelined, distribution: 'zipf' };
const cas: Workload = { ...put, clients: ['node'], operation: 'cas' };
const goOnly: Workload = { ...put, clients: ['grpc-go'] };
const counter: Workload = { ...goOnly, operation: 'increment', distribution: 'one-key' };
const lock: Workload = { ...goOnly, operation: 'lock' };
const session: Workload = { ...goOnly, value: textValue(1_024) };

/** Puts or gets of larger values. The keys hold at most 8 MiB together. */
function sized(call: 'Put' | 'Get', kibibytes: number, format: 'text' | 'JSON'): Workload {
  const isJson = format === 'JSON';
  return {
    ...(isJson ? goOnly : unpipelined),
    title: `${call}, ${kibibytes} KiB${isJson ? ' of JSON' : ''}`,
    value: (isJson ? jsonValue : textValue)(kibibytes * 1_024),
    isJson,
    defaultCallers: [16],
    ownKeys: Math.min(1_000, 8_192 / kibibytes),
    readShare: call === 'Get' ? 1 : 0,
  };
}

/** Callers list random prefixes, so that concurrent calls can rarely share a response. */
function list(fanOut: number, prefixes: number): Workload {
  const title = `List ${fanOut.toLocaleString('en-US')} keys`;
  return { ...unpipelined, title, operation: 'list', fanOut, ownKeys: fanOut * prefixes };
}

/** A transaction creates new keys, or overwrites consecutive ones of 100 keys that all callers share. */
function transact(fanOut: number, keys: 'new' | 'shared'): Workload {
  const title = `Transaction, ${fanOut} ${keys} keys`;
  const ownKeys = keys === 'shared' ? { ownKeys: 100 } : {};
  return { ...unpipelined, title, operation: 'transact', fanOut, ...ownKeys };
}

const definitions = {
  put,
  get: { ...put, title: 'Get', readShare: 1 },
  'ycsb-a': { ...ycsb, title: 'YCSB A (50% gets)', readShare: 0.5 },
  'ycsb-b': { ...ycsb, title: 'YCSB B (95% gets)', readShare: 0.95 },
  'ycsb-f': {
    ...ycsb,
    title: 'YCSB F (get, then 50% puts)',
    readShare: 0.5,
    readBeforeWrite: true,
  },
  'put-64k': sized('Put', 64, 'text'),
  'get-64k': sized('Get', 64, 'text'),
  'get-512k': sized('Get', 512, 'text'),
  'put-json-1k': sized('Put', 1, 'JSON'),
  'get-json-1k': sized('Get', 1, 'JSON'),
  'put-json-64k': sized('Put', 64, 'JSON'),
  'get-json-64k': sized('Get', 64, 'JSON'),
  'list-10': list(10, 200),
  list: list(1_000, 10),
  'put-ttl': { ...session, title: 'Create with a TTL, 1 KiB', operation: 'put-ttl' },
  touch: {
    ...session,
    title: 'Get and Expire, 1 KiB',
    clients: unpipelined.clients,
    operation: 'touch',
    ownKeys: 500,
  },
  create: { ...goOnly, title: 'Create if absent, with a TTL', operation: 'create' },
  cas: { ...cas, title: 'CAS' },
  'cas-one-key': { ...cas, title: 'CAS of a shared key', distribution: 'one-key' },
  increment: { ...counter, title: 'Increment', distribution: 'uniform' },
  'increment-one-key': { ...counter, title: 'Shared counter' },
  'increment-with-id': { ...counter, title: 'Shared counter, `request_id`', hasRequestId: true },
  lock: { ...lock, title: 'Lock, one node per caller', routing: 'own-node' },
  'lock-any-node': { ...lock, title: 'Lock', routing: 'any-node' },
  'lock-one-node': { ...lock, title: 'Lock, one node', routing: 'first-node' },
  'transact-2': transact(2, 'new'),
  'transact-3': transact(3, 'new'),
  'transact-8': transact(8, 'new'),
  'transact-64': transact(64, 'new'),
  'transact-shared-2': transact(2, 'shared'),
  'transact-shared-8': transact(8, 'shared'),
  'transact-shared-64': transact(64, 'shared'),
  watch: {
    ...goOnly,
    title: 'Put seen by 100 watchers',
    operation: 'watch',
    defaultCallers: [1],
    ownKeys: 100,
    fanOut: 100,
  },
} satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof definitions;
export const workloads: Readonly<Record<WorkloadName, Workload>> = definitions;
export const workloadNames = Object.keys(definitions) as readonly WorkloadName[];

/** The prefix of a workload's keys, which end with a number. */
export function prefixOf(name: WorkloadName): string {
  return workloads[name].ownKeys === undefined ? 'bench:' : `${name}/`;
}
